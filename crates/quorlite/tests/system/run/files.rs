//! Tests the replication of ordinary files, and the handling of changes made while the application is stopped.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use super::{Machine, run_sql_unsupervised, run_subcommand};
use crate::node::{Node, wait_until};

const RANDOM_APPLICATION_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/run/random_files.py");

/// SQL that stalls the upload of large files. It creates a trigger that rejects full-size (64 KiB) chunks, which only
/// the large files in these tests have.
const STALL_LARGE_FILES_SQL: &str = "CREATE TRIGGER stall BEFORE INSERT ON quorlite_run_chunk WHEN \
    length(new.data)=65536 BEGIN SELECT raise(ABORT, 'stalled'); END";

/// Set `QUORLITE_RUN_SEED` to repeat a failure, and `QUORLITE_RUN_ROUNDS` for a longer test.
#[test]
fn random_file_operations_survive_handovers_and_crashes() {
    let number = |name| std::env::var(name).ok().map(|text| text.parse::<u32>().unwrap());
    let seed = number("QUORLITE_RUN_SEED").unwrap_or_else(std::process::id);
    println!("seed {seed}");
    let node = Node::start();
    let mut machines = [Machine::new(&node, "ada"), Machine::new(&node, "bob")];
    let endings = ["handover", "crash", "handover", "handover", "crash"].iter().cycle();
    let endings = endings.take(number("QUORLITE_RUN_ROUNDS").unwrap_or(5) as usize);
    for (round, ending) in endings.chain(&["handover"]).enumerate() {
        let machine = &mut machines[round % 2];
        let (dir, seed) = (machine.dir.display().to_string(), format!("{seed}{round}"));
        let notes = node.dir.path().to_str().unwrap();
        machine.start_command(&[], &["python3", RANDOM_APPLICATION_PATH, &dir, notes, &seed, ending]);
        if *ending == "crash" {
            machine.wait_for_output("ready");
            machine.kill();
        } else {
            assert_eq!(machine.wait_for_exit().0, Some(0), "round {round}");
        }
    }
}

#[test]
fn every_kind_of_file_survives_restarts_and_a_handover() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    let create = "
os.makedirs('repo/refs'); os.symlink('repo/HEAD', 'current'); write('empty', '')
write('tmp', 'object'); os.link('tmp', 'final'); os.link('tmp', 'repo/same'); os.unlink('tmp')
for i in range(40): write(f'repo/state{i}', 'saved at the end')
os.chmod('final', 0o640); os.utime('final', (5, 5)); os.chmod('repo/refs', 0o555)
sql('CREATE TABLE t(v); INSERT INTO t VALUES(7)'); sql(\"VACUUM INTO 'backup.db'\")";
    ada.run_python(&[], create);
    for text in ["first", "second"] {
        let save = format!("write('new', '{text}'); os.rename('new', 'settings'); open('log', 'a').write('{text} ')");
        ada.run_python(&[], &save);
    }
    let check = "
print(read('settings'), read('log'), os.readlink('current'), len(os.listdir('repo')), repr(read('empty')))
print(os.path.samefile('final', 'repo/same'), read('final'), os.stat('final').st_mtime)
print(oct(os.stat('final').st_mode), oct(os.stat('repo/refs').st_mode), sql('SELECT v FROM t', 'backup.db'))";
    let expected = "second first second  repo/HEAD 42 ''\nTrue object 5.0\n0o100640 0o40555 [(7,)]";
    assert_eq!(bob.run_python(&[], check), expected);
    assert_eq!(ada.run_python(&[], check), expected);
    assert!(ada.kept_files().is_empty());
}

#[test]
fn an_application_that_switches_user_can_write_on_the_next_machine() {
    let node = Node::start();
    fs::set_permissions(node.dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
    // If the test does not run as root, the application cannot switch users. It then only checks that it still owns its
    // files.
    let program = "
if os.geteuid() == 0:
    if os.listdir() == ['.quorlite']: os.chown('.', 65534, 65534)
    os.setgid(65534); os.setuid(65534)
sql('CREATE TABLE IF NOT EXISTS t(v); INSERT INTO t VALUES(1)'); open('log', 'a').write('x')
os.rename('app.db', 'moved.db'); os.rename('moved.db', 'app.db')
try: os.rename('app.db', '../protected/file')
except PermissionError: print(len(sql('SELECT v FROM t')), read('log'))";
    fs::create_dir(node.path("protected")).unwrap();
    fs::set_permissions(node.path("protected"), fs::Permissions::from_mode(0o555)).unwrap();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    assert_eq!(ada.run_python(&[], program), "1 x");
    assert_eq!(ada.run_python(&[], program), "2 xx");
    assert_eq!(bob.run_python(&[], program), "3 xxx");
}

#[test]
fn small_files_are_stored_before_a_commit_and_large_files_do_not_block_it() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    ada.run_python(&[], "open('old', 'wb').write(b'o' * (2 << 20))");
    execute_on_run_tables(&node, STALL_LARGE_FILES_SQL);
    let program = "
write('../video', 'v' * (2 << 20)); os.rename('../video', 'video')
with open('old', 'ab') as file: file.write(b'n' * 65536)
os.rename('old', 'renamed')
sql('CREATE TABLE upload(name)'); print('committed', flush=True); signal.sigwait([signal.SIGUSR1])
# One of these files has a hash that starts with `-`, which sorts before all other hashes.
for i in range(30): write(f'photo{i}', str(i).ljust(20000, 'b'))
sql('INSERT INTO upload VALUES(1)'); print('acknowledged', flush=True); signal.pause()";
    ada.start_python(
        &[],
        &format!("signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1]){program}"),
    );
    ada.wait_for_output("committed");
    ada.wait_for_log("stalled");
    wait_until("one pending file", || {
        run_subcommand(&node, &["status"]).contains("waiting for upload: 1")
    });
    let export = ["export", "--name", "notes", "--data", &node.path("export")];
    assert!(run_subcommand(&node, &export).contains("upload had not finished:\n  video"));
    ada.signal(rustix::process::Signal::USR1);
    ada.wait_for_output("acknowledged");
    ada.kill();
    execute_on_run_tables(&node, "DROP TRIGGER stall");

    let check = "print(sum(len(open(f'photo{i}', 'rb').read()) for i in range(30)), len(read('renamed')))";
    assert_eq!(bob.run_python(&[], check), "600000 2097152");
    assert!(bob.log_text().contains("upload had not finished:\n  video"));
    // The first machine has the only copy of the data that was never uploaded. `quorlite run` moves those files to a
    // `.quorlite/kept-TIME` directory, and starts the application.
    ada.run_python(&[], "assert not os.path.exists('video')");
    assert_eq!(ada.kept_files(), ["renamed", "video"]);

    // A large file is uploaded without a commit or a handover, and its chunks are deleted together with it.
    ada.start_python(&[], "write('video', 'v' * (2 << 20)); signal.pause()");
    wait_until("the upload", || {
        run_subcommand(&node, &["status"]).contains("other files: 32 (4.6 MB), waiting for upload: 0")
    });
    ada.stop();
    ada.run_python(&[], "for name in os.listdir(): name[0] == '.' or os.unlink(name)");
    let deleted = execute_on_run_tables(&node, "DELETE FROM quorlite_run_chunk");
    assert!(!deleted.contains("rows_affected"), "{deleted}");
}

fn execute_on_run_tables(node: &Node, sql: &str) -> String {
    let url = format!("http://127.0.0.1:{}/db/execute?run", node.port);
    let body = serde_json::json!([sql]).to_string();
    let output = std::process::Command::new("curl")
        .args(["-s", &url, "--data", &body])
        .output();
    let response = String::from_utf8(output.unwrap().stdout).unwrap();
    assert!(
        response.contains("results") && !response.contains("error"),
        "{response}"
    );
    response
}

#[test]
fn edits_after_a_clean_stop_are_adopted_unless_the_cluster_has_changed_too() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    ada.run_python(&[], "for name in 'abc': write(name, 'old')");
    bob.run_python(&[], "write('b', 'bob'); write('c', 'bob')");
    for name in ["a", "b", "d"] {
        // An edit counts even if it changes neither the size nor the modification time.
        let modified = ada.dir.join("c").metadata().unwrap().modified().unwrap();
        let modified = ada
            .dir
            .join(name)
            .metadata()
            .map_or(modified, |file| file.modified().unwrap());
        fs::write(ada.dir.join(name), "ada").unwrap();
        fs::File::open(ada.dir.join(name))
            .unwrap()
            .set_modified(modified)
            .unwrap();
    }
    let check = "print(*map(read, 'abcd'))";
    assert_eq!(ada.run_python(&[], check), "ada bob bob ada");
    assert_eq!(ada.kept_files(), ["b"]);
    assert!(ada.log_text().contains(".quorlite/kept-"));
    assert_eq!(bob.run_python(&[], check), "ada bob bob ada");
    assert!(bob.kept_files().is_empty());
}

#[test]
fn restored_databases_and_deletions_require_import() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    let backup = node.dir.path().join("backup.db");
    run_sql_unsupervised(&backup, "CREATE TABLE t(v); INSERT INTO t VALUES('backup')");
    let create = "write('a', ''); write('b', '')
db = sqlite3.connect('app.db'); db.executescript('PRAGMA journal_mode=WAL; CREATE TABLE t(v)'); os._exit(0)";
    ada.run_python(&[], create);
    // Opening and closing the database checkpoints its WAL. That changes the file, but not the content of the database.
    run_sql_unsupervised(&ada.dir.join("app.db"), "SELECT * FROM t");
    fs::remove_file(ada.dir.join("a")).unwrap();
    ada.expect_failure(&[], "", "does not have:\n  a\nuse --import");
    ada.run_python(&["--discard"], "read('a')");

    fs::remove_file(ada.dir.join("b")).unwrap();
    fs::rename(&backup, ada.dir.join("app.db")).unwrap();
    ada.expect_failure(&[], "", "does not have:\n  app.db\n  b\n");
    let check = "print(sql('SELECT v FROM t'), os.path.exists('a'), os.path.exists('b'))";
    assert_eq!(ada.run_python(&["--import"], check), "[('backup',)] True False");
    bob.expect_failure(&["--import"], "", "check that the directory is mounted");
    assert_eq!(bob.run_python(&[], check), "[('backup',)] True False");

    // The database on the first machine could now be either outdated or a restored backup.
    bob.run_python(&[], "sql('DELETE FROM t')");
    ada.expect_failure(&["--import"], "", "since this machine stopped:\n  app.db\n");
    fs::remove_file(ada.dir.join(".quorlite/manifest")).unwrap();
    fs::set_permissions(ada.dir.join("a"), fs::Permissions::from_mode(0o600)).unwrap();
    ada.run_python(&["--import"], "");
    assert_eq!(bob.run_python(&[], check), "[('backup',)] True False");
    assert_eq!(bob.dir.join("a").metadata().unwrap().permissions().mode(), 0o100_600);
}

#[test]
fn other_machines_wait_until_an_interrupted_import_is_completed() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    bob.run_python(&[], "");
    execute_on_run_tables(&node, STALL_LARGE_FILES_SQL);
    fs::write(ada.dir.join("video"), vec![1; 2 << 20]).unwrap();
    ada.start_python(&[], "");
    ada.wait_for_log("stalled");
    ada.kill();
    execute_on_run_tables(&node, "DROP TRIGGER stall");
    bob.start_python(&[], "print(len(read('video')))");
    bob.wait_for_log("an import was interrupted");
    ada.run_python(&["--import"], "");
    assert_eq!(bob.wait_for_exit().0, Some(0));
    assert_eq!(bob.output(), "2097152");
}

#[test]
fn commits_that_the_cluster_has_lost_are_detected_after_a_compaction() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    ada.run_python(&[], "write('a', 'only copy')");
    // Simulate a restore of an older backup, followed by more commits than were lost and a compaction.
    execute_on_run_tables(&node, "DELETE FROM quorlite_run_log WHERE body IS NOT NULL");
    execute_on_run_tables(&node, "DELETE FROM quorlite_run_entry");
    bob.run_python(
        &[],
        "for i in range(10): sql(f'CREATE TABLE t{i}(v)')\nos.unlink('app.db')",
    );
    execute_on_run_tables(
        &node,
        "UPDATE quorlite_run_app SET fold=(SELECT max(k) FROM quorlite_run_log)",
    );
    execute_on_run_tables(&node, "DELETE FROM quorlite_run_log WHERE body IS NOT NULL");
    ada.expect_failure(&[], "", "the cluster is missing commits");
}

#[test]
fn paths_from_the_cluster_cannot_leave_the_data_directory() {
    let node = Node::start();
    Machine::new(&node, "ada").run_python(&[], "write('a', 'text')");
    let victim = node.write_file("victim", "");
    let sql = format!("UPDATE quorlite_run_entry SET entry=json_set(entry, '$.chunks', json_array('{victim}'))");
    execute_on_run_tables(&node, &sql);
    Machine::new(&node, "bob").expect_failure(&[], "", "refers to another directory");
    assert!(fs::exists(victim).unwrap());
}

#[test]
fn excluded_paths_are_neither_replicated_nor_modified() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    let flags = ["--exclude", "*.log,/cache"];
    let create = "os.mkdir('cache'); write('a.log', 'ada'); write('kept', ''); sql('CREATE TABLE t(v)', 'cache/c.db')";
    ada.run_python(&flags, create);
    let list = "write('b.log', ''); print(*sorted(os.listdir()))";
    assert_eq!(bob.run_python(&flags, list), ".quorlite b.log kept");
    assert_eq!(ada.run_python(&flags, list), ".quorlite a.log b.log cache kept");
    // A machine that excludes `kept` must not delete that file from the cluster when it deletes its local copy.
    bob.run_python(&["--exclude", "*.log,kept"], "os.unlink('kept')");
    ada.run_python(&flags, "read('kept'); sql('CREATE TABLE t(v)')");
    // If a machine excludes a database, neither its outdated local copy nor its new commits may be replicated to the
    // cluster.
    bob.run_python(&flags, "sql('INSERT INTO t VALUES(1)')");
    ada.run_python(&["--exclude", "*.log,cache,app.db"], "sql('INSERT INTO t VALUES(2)')");
    assert_eq!(bob.run_python(&flags, "print(sql('SELECT v FROM t'))"), "[(1,)]");
}

#[test]
fn moved_and_overwritten_databases_and_directories_survive_a_crash() {
    let node = Node::start();
    let (mut ada, mut bob) = (Machine::new(&node, "ada"), Machine::new(&node, "bob"));
    let program = "
import shutil
os.mkdir('old')
for name in ['old/a', 'b', 'c', 'd', 'e']: sql(f\"CREATE TABLE t(v); INSERT INTO t VALUES('{name}')\", name)
os.rename('old', 'new'); shutil.copyfile('b', 'c'); os.unlink('d'); write('text', 'text'); os.rename('text', 'e')
os.mkdir('dir'); write('dir/one', ''); sql('CREATE TABLE t(v)')
os.rename('dir', '../first'); os.mkdir('dir'); write('dir/two', ''); sql('INSERT INTO t VALUES(1)')
os.rename('dir', '../second'); os.rename('../first', 'dir'); sql('INSERT INTO t VALUES(zeroblob(1100000))')
os.link('app.db', 'moved.db'); os.unlink('app.db'); print('acknowledged', flush=True); signal.pause()";
    ada.start_python(&[], program);
    ada.wait_for_output("acknowledged");
    ada.kill();
    let check = "
print(*sorted(os.listdir()), sql('SELECT v FROM t', 'new/a'), sql('SELECT v FROM t', 'c'), read('e'))
print(os.listdir('dir'), len(sql('SELECT v FROM t', 'moved.db')))";
    let expected = ".quorlite b c dir e moved.db new [('old/a',)] [('b',)] text\n['one'] 2";
    assert_eq!(bob.run_python(&[], check), expected);
}
