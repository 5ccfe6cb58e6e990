//! Tests for parsing node addresses.

use super::*;

#[test]
fn parses_host_with_optional_scheme_and_port() {
    for (text, scheme, host) in [
        ("//db.lan:4011", Scheme::Http, "db.lan:4011"),
        ("https://db.lan", Scheme::Https, "db.lan:443"),
        ("http://[::1]:5", Scheme::Http, "[::1]:5"),
        ("localhost:5901", Scheme::Http, "localhost:5901"),
        ("db.lan", Scheme::Http, "db.lan:4001"),
        ("::1", Scheme::Http, "[::1]:4001"),
        ("//[::1]/", Scheme::Http, "[::1]:4001"),
    ] {
        let endpoints = Endpoints::parse(text).unwrap();
        assert_eq!(
            (endpoints.scheme, endpoints.hosts[0].as_str()),
            (scheme, host),
            "{text}"
        );
    }
    for text in ["db.lan:http", "ftp://db.lan", "//", "//:4001", "//db.lan:http"] {
        assert!(Endpoints::parse(text).is_err(), "{text}");
    }
}

#[test]
fn hosts_in_a_list_share_one_scheme() {
    let endpoints = Endpoints::parse("https://a,b:5, https://c/").unwrap();
    assert_eq!(
        (endpoints.scheme, endpoints.hosts),
        (Scheme::Https, vec!["a:443".into(), "b:5".into(), "c:443".into()])
    );
}

#[test]
fn failover_hosts_are_appended_without_duplicates() {
    let mut endpoints = Endpoints::new(Scheme::Http, "::1", 4001);
    endpoints.add_hosts("b:1, c,,[::1]:4001,b:1", 4001).unwrap();
    assert_eq!(endpoints.hosts, ["[::1]:4001", "b:1", "c:4001"]);
}

#[test]
fn path_of_a_url_is_the_prefix_of_all_nodes() {
    for text in [
        "http://a:1/db/one,b:2",
        "a:1/db/one/,http://b:2/db/one",
        "http://a:1,b:2/db/one",
    ] {
        let endpoints = Endpoints::parse(text).unwrap();
        assert_eq!(endpoints.hosts, ["a:1", "b:2"], "{text}");
        assert_eq!(endpoints.prefix, "/db/one/", "{text}");
    }
    for text in ["http://a/one,http://b/two", "http://a/one?level=none"] {
        assert!(Endpoints::parse(text).is_err(), "{text}");
    }
}
