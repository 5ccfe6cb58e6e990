//! Checks that the man page and the completion scripts list every flag. An integration test checks the scripts' syntax.

use super::super::*;

#[test]
fn generated_files_list_every_flag_and_command() {
    let man = generate_man_page();
    for (name, text) in [
        ("man", &man),
        ("bash", &generate_bash_completion()),
        ("zsh", &generate_zsh_completion()),
        ("fish", &generate_fish_completion()),
    ] {
        for flag in SHELL_FLAGS {
            let long = if name == "man" {
                flag.long.replace('-', "\\-")
            } else {
                flag.long.to_owned()
            };
            assert!(text.contains(&long), "{name}: {long}");
        }
    }
    for command in COMMANDS {
        assert!(man.contains(command.name), "{}", command.name);
    }
    assert!(
        !man.lines()
            .any(|line| line.starts_with(".import") || line.starts_with(".edit"))
    );
}
