//! Tests that every platform and every release accepts the same patterns.

use super::{RegexBuilder, compile_regexp, fits_on_64_bits};

#[test]
fn frozen_format_of_compiled_pattern_sizes() {
    // The sizes were measured with the `regex` crate of 0.1.0 on x86-64.
    let sizes = [
        (r"\w{2}", false, 99944),
        (r"a{1000}", false, 32208),
        (r"(k[a-z0-9]+|s.?){9}", true, 17820),
        (r"^(\d|foo|[b-c])*?\b$", false, 5560),
        (r"\p{Greek}+", true, 2532),
    ];
    for (pattern, ignores_case, bytes) in sizes {
        for bytes_max in [bytes - 1, bytes] {
            let should_fit = bytes_max == bytes;
            assert_eq!(
                fits_on_64_bits(pattern, ignores_case, bytes_max),
                should_fit,
                "{pattern}"
            );
            if cfg!(target_pointer_width = "64") {
                let mut builder = RegexBuilder::new(pattern);
                let compiled = builder.case_insensitive(ignores_case).size_limit(bytes_max).build();
                assert_eq!(compiled.is_ok(), should_fit, "{pattern}");
            }
        }
    }
    assert!(compile_regexp(r"^\w{3,20}$", false).is_ok());
    assert_eq!(
        compile_regexp(r"^\w{3,21}$", false).unwrap_err(),
        "invalid REGEXP pattern: Compiled regex exceeds size limit of 1048576 bytes."
    );
}
