//! Tests authorization, login throttling and reloading of the users file.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::{AccessControl, AccessDenied, RELOAD_INTERVAL};
use crate::Ticket;
use crate::credentials::Credentials;
use crate::permission::Permission::{Execute, Query, Status};
use crate::users::{self, Error, FAILED_LOGIN_DELAY};

struct Fixture {
    _dir: tempfile::TempDir,
    path: PathBuf,
}

impl Fixture {
    fn new(text: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("users.json");
        std::fs::write(&path, text).unwrap();
        Self { _dir: dir, path }
    }

    fn load_access_control(&self) -> AccessControl {
        AccessControl::from_file(&self.path, "").unwrap()
    }
}

const CLIENT_ADDRESS: Option<SocketAddr> = Some(SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 1));

const USERS_JSON: &str =
    r#"[{"username":"ada","password":"s3cret","perms":["query"]},{"username":"*","perms":["status"]}]"#;

fn ada_credentials(password: &str) -> Option<Credentials> {
    Some(Credentials::user("ada", password))
}

#[tokio::test(start_paused = true)]
async fn only_invalid_credentials_are_delayed() {
    let access = Fixture::new(USERS_JSON).load_access_control();
    let start = Instant::now();
    for (credentials, permission, is_allowed) in [
        (ada_credentials("s3cret"), Query, true),
        (ada_credentials("s3cret"), Status, true),
        (ada_credentials("wrong"), Status, true),
        (None, Status, true),
        (None, Query, false),
        (Some(Credentials::default()), Query, false),
        (ada_credentials("s3cret"), Execute, false),
    ] {
        let authorization = access.authorize(credentials.clone(), permission, CLIENT_ADDRESS).await;
        assert_eq!(authorization.is_ok(), is_allowed, "{credentials:?} {permission:?}");
    }
    assert_eq!(start.elapsed(), Duration::ZERO);
    let unknown_user = Some(Credentials::user("eve", "s3cret"));
    for credentials in [
        ada_credentials("wrong"),
        unknown_user,
        Some(Credentials::token("s3cret")),
    ] {
        let start = Instant::now();
        assert_eq!(
            access.authorize(credentials, Query, CLIENT_ADDRESS).await,
            Err(AccessDenied::Unauthorized)
        );
        assert!(start.elapsed() >= FAILED_LOGIN_DELAY);
    }
}

#[tokio::test(start_paused = true)]
async fn password_guessing_is_throttled_without_delaying_cached_logins() {
    let users = r#"[{"username":"ada","password":"s3cret","perms":["query"]},{"username":"bob","password":"b","perms":["query"]}]"#;
    let access = Arc::new(Fixture::new(users).load_access_control());
    assert!(
        access
            .authorize(ada_credentials("s3cret"), Query, CLIENT_ADDRESS)
            .await
            .is_ok()
    );
    let start = Instant::now();
    let guesses: Vec<_> = (0..1000)
        .map(|guess| {
            let access = Arc::clone(&access);
            // One of the guesses is correct.
            let guess = ["b".to_owned(), guess.to_string()][usize::from(guess != 500)].clone();
            tokio::spawn(async move {
                access
                    .authorize(Some(Credentials::user("bob", guess)), Query, CLIENT_ADDRESS)
                    .await
            })
        })
        .collect();
    tokio::task::yield_now().await;
    assert!(
        access
            .authorize(ada_credentials("s3cret"), Query, CLIENT_ADDRESS)
            .await
            .is_ok()
    );
    assert_eq!(start.elapsed(), Duration::ZERO);
    let elsewhere = Some(([192, 0, 2, 2], 1).into());
    assert!(
        access
            .authorize(Some(Credentials::user("bob", "b")), Query, elsewhere)
            .await
            .is_ok()
    );
    assert_eq!(start.elapsed(), Duration::ZERO);
    let mut checked = 0;
    let mut throttled = 0;
    for guess in guesses {
        match guess.await.unwrap() {
            Err(AccessDenied::Throttled) => throttled += 1,
            Err(AccessDenied::Unauthorized) => checked += 1,
            Err(other) => panic!("unexpected error: {other:?}"),
            // The correct password was cached by the login from the other address.
            Ok(_) => {}
        }
    }
    assert!(
        checked <= 2 && throttled >= 997,
        "{checked} checked, {throttled} throttled"
    );
    assert!(start.elapsed() <= 3 * FAILED_LOGIN_DELAY);
}

#[tokio::test(start_paused = true)]
async fn cached_password_cannot_be_found_by_concurrent_guessing() {
    let access = Fixture::new(USERS_JSON).load_access_control();
    let log_in = |password: &str, from| access.authorize(ada_credentials(password), Query, from);
    assert!(log_in("s3cret", CLIENT_ADDRESS).await.is_ok());
    let mut guesses = Vec::new();
    for guess in ["1", "2", "3", "4", "s3cret"] {
        guesses.push(tokio::spawn(log_in(guess, CLIENT_ADDRESS)));
    }
    let start = Instant::now();
    assert!(log_in("s3cret", Some(([192, 0, 2, 2], 1).into())).await.is_ok());
    assert_eq!(start.elapsed(), Duration::ZERO);
    assert_eq!(guesses.pop().unwrap().await.unwrap(), Err(AccessDenied::Throttled));
    let start = Instant::now();
    assert!(log_in("s3cret", CLIENT_ADDRESS).await.is_ok());
    assert_eq!(start.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn repeating_a_wrong_password_delays_no_other_request() {
    let access = Fixture::new(USERS_JSON).load_access_control();
    let log_in =
        |name: &str, password: &str| access.authorize(Some(Credentials::user(name, password)), Query, CLIENT_ADDRESS);
    // An unknown user is treated alike, so that the responses do not reveal which users exist.
    for name in ["ada", "eve"] {
        assert_eq!(log_in(name, "old").await, Err(AccessDenied::Unauthorized));
        let start = Instant::now();
        let repeats: Vec<_> = (0..10).map(|_| tokio::spawn(log_in(name, "old"))).collect();
        tokio::task::yield_now().await;
        assert!(log_in("ada", "s3cret").await.is_ok());
        assert_eq!(start.elapsed(), Duration::ZERO);
        for repeat in repeats {
            assert_eq!(repeat.await.unwrap(), Err(AccessDenied::Unauthorized));
            assert_eq!(start.elapsed(), FAILED_LOGIN_DELAY);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn rejected_password_cannot_be_guessed_from_another_address() {
    let access = Fixture::new(USERS_JSON).load_access_control();
    let typo = access.authorize(ada_credentials("s3cert"), Query, CLIENT_ADDRESS).await;
    assert_eq!(typo, Err(AccessDenied::Unauthorized));
    let attacker = Some(SocketAddr::from(([192, 0, 2, 1], 1)));
    let guess = |password: &str| access.authorize(ada_credentials(password), Query, attacker);
    let (.., wrong, matching) = tokio::join!(biased; guess("a"), guess("b"), guess("c"), guess("s3cert"));
    assert_eq!(wrong, Err(AccessDenied::Throttled));
    assert_eq!(matching, wrong);
}

#[tokio::test(start_paused = true)]
async fn only_the_latest_checked_passwords_are_remembered() {
    let access = Fixture::new(USERS_JSON).load_access_control();
    let log_in = |password: &str| access.authorize(ada_credentials(password), Query, CLIENT_ADDRESS);
    let was_rejected = |password: &str| {
        let users = access.file.as_ref().unwrap().current_users();
        users.was_rejected(
            &Credentials::user("ada", password),
            CLIENT_ADDRESS.map(|from| from.ip()),
        )
    };
    let (first, .., last) = tokio::join!(biased; log_in("a"), log_in("b"), log_in("c"));
    assert_eq!(first, Err(AccessDenied::Unauthorized));
    assert_eq!(last, Err(AccessDenied::Throttled));
    assert!(was_rejected("a") && !was_rejected("c"));
    for password in ["1", "2", "3", "4"] {
        assert_eq!(log_in(password).await, Err(AccessDenied::Unauthorized));
    }
    assert!(was_rejected("1") && !was_rejected("a"));
}

#[tokio::test(start_paused = true)]
async fn rejected_password_is_forgotten_when_the_file_changes() {
    let fixture = Fixture::new(USERS_JSON);
    let access = fixture.load_access_control();
    assert!(
        access
            .authorize(ada_credentials("n3w"), Query, CLIENT_ADDRESS)
            .await
            .is_err()
    );
    std::fs::write(&fixture.path, USERS_JSON.replace("s3cret", "n3w")).unwrap();
    tokio::time::advance(RELOAD_INTERVAL).await;
    assert!(
        access
            .authorize(ada_credentials("n3w"), Query, CLIENT_ADDRESS)
            .await
            .is_ok()
    );
}

#[tokio::test]
async fn timing_does_not_reveal_usernames() {
    let hash = users::hash_password("s3cret").unwrap();
    let file = format!(r#"[{{"username":"ada","password_hash":"{hash}"}},{{"username":"bob","password":"b"}}]"#);
    let access = Fixture::new(&file).load_access_control();
    let mut times = Vec::new();
    for name in ["ada", "bob", "eve"] {
        let start = std::time::Instant::now();
        // Pass no client address, as for a request that another node forwarded, so that the rejection is not delayed.
        let denied = access
            .authorize(Some(Credentials::user(name, "wrong")), Query, None)
            .await;
        assert_eq!(denied, Err(AccessDenied::Unauthorized));
        times.push(start.elapsed());
    }
    // bob has a plaintext password and eve does not exist. Their checks would take about a microsecond if they did not
    // also verify the password against another user's Argon2id hash (`Users::decoy_hash`).
    assert!(times.iter().all(|time| *time > Duration::from_millis(1)), "{times:?}");
}

#[tokio::test(start_paused = true)]
async fn valid_file_is_reloaded_and_invalid_file_is_ignored() {
    let fixture = Fixture::new(USERS_JSON);
    let access = fixture.load_access_control();
    let can_log_in = async |password| access.authorize(ada_credentials(password), Query, None).await.is_ok();
    assert!(can_log_in("s3cret").await);
    for (text, old, new) in [
        (USERS_JSON.replace("s3cret", "n3w"), false, true),
        ("[{".to_owned(), false, true),
        (USERS_JSON.replace("password", "passwrd"), false, true),
        (USERS_JSON.to_owned(), true, false),
        (format!("\u{feff}{}", USERS_JSON.replace("s3cret", "n3w")), false, true),
        (format!("{USERS_JSON}, {{}}]"), true, false),
        ("[]".to_owned(), false, false),
    ] {
        std::fs::write(&fixture.path, &text).unwrap();
        tokio::time::advance(RELOAD_INTERVAL).await;
        assert_eq!(
            (can_log_in("s3cret").await, can_log_in("n3w").await),
            (old, new),
            "{text}"
        );
        let is_invalid = text == "[{" || text.contains("passwrd") || text.ends_with("{}]");
        assert_eq!(access.reload_error().is_some(), is_invalid, "{text}");
    }
    std::fs::write(&fixture.path, USERS_JSON).unwrap();
    tokio::time::advance(RELOAD_INTERVAL).await;
    assert!(can_log_in("s3cret").await);
    std::fs::remove_file(&fixture.path).unwrap();
    tokio::time::advance(RELOAD_INTERVAL).await;
    assert!(can_log_in("s3cret").await);
}

#[tokio::test]
async fn node_uses_join_as_credentials() {
    let fixture = Fixture::new(USERS_JSON);
    let access = AccessControl::from_file(&fixture.path, "ada").unwrap();
    assert_eq!(access.node_identity().credentials(), ada_credentials("s3cret").as_ref());
    assert!(access.node_identity().has_permission(Execute));
    assert_eq!(
        AccessControl::from_file(&fixture.path, "eve")
            .unwrap()
            .node_identity()
            .credentials(),
        None
    );
    let hash = users::hash_password("s3cret").unwrap();
    std::fs::write(
        &fixture.path,
        format!(r#"[{{"username":"ada","password_hash":"{hash}"}}]"#),
    )
    .unwrap();
    assert_eq!(
        AccessControl::from_file(&fixture.path, "ada").err(),
        Some(Error::HashedNodePassword("ada".to_owned()))
    );
}

#[tokio::test]
async fn everything_is_allowed_without_users_file() {
    let authorization = AccessControl::disabled()
        .authorize(ada_credentials("any"), Execute, None)
        .await
        .unwrap();
    // The credentials are kept because the request may be forwarded to a leader that does have a users file.
    assert_eq!(authorization.credentials(), ada_credentials("any").as_ref());
    assert!(AccessControl::from_file("/nowhere".as_ref(), "").is_err());
}

#[tokio::test(start_paused = true)]
async fn ticket_is_rejected_if_expired_forged_revoked_or_out_of_scope() {
    let token_hash = users::hash_token("t0ken");
    let text = format!(
        r#"[{{"username":"ada","password":"s3cret","perms":["all"]}},
            {{"username":"ada","token_hash":"{token_hash}","perms":["query"],"tables":["pet"]}}]"#
    );
    let fixture = Fixture::new(&text);
    let [issuer, peer, other_cluster] =
        [1, 1, 2].map(|key| fixture.load_access_control().with_ticket_key(move || Some([key; 32])));
    let now = std::time::SystemTime::now();
    let ttl = Duration::from_secs(60);
    let mut tickets = Vec::new();
    for credentials in [ada_credentials("s3cret"), Some(Credentials::token("t0ken"))] {
        let user = issuer.authorize(credentials, Query, None).await.unwrap();
        let text = issuer.issue_ticket(&user, "q=1", now + ttl).unwrap();
        let present = |text: &str, scope: &str| Ticket {
            text: text.to_owned(),
            scope: scope.to_owned(),
        };
        let ticket = present(&text, "q=1");
        let holder = peer.authorize_ticket(&ticket, now).unwrap();
        assert_eq!((holder.name(), holder.tables()), (user.name(), user.tables()));
        assert!(holder.has_permission(Query) && !holder.has_permission(Execute));
        for denied in [
            peer.authorize_ticket(&ticket, now + ttl),
            other_cluster.authorize_ticket(&ticket, now),
            peer.authorize_ticket(&present(&text, "q=2"), now),
            peer.authorize_ticket(&present(&format!("9{text}"), "q=1"), now),
            peer.authorize_ticket(&present(&text[..text.len() - 2], "q=1"), now),
            peer.authorize_ticket(&present("99999999999.\u{e9}1.", "q=1"), now),
        ] {
            assert_eq!(denied, Err(AccessDenied::InvalidTicket));
        }
        tickets.push(ticket);
    }
    std::fs::write(&fixture.path, text.replace("s3cret", "n3w").replace("query", "status")).unwrap();
    tokio::time::advance(RELOAD_INTERVAL).await;
    let denials: Vec<_> = tickets
        .iter()
        .map(|ticket| peer.authorize_ticket(ticket, now).unwrap_err())
        .collect();
    assert_eq!(
        denials,
        [AccessDenied::InvalidTicket, AccessDenied::MissingPermission(Query)]
    );
}

#[tokio::test(start_paused = true)]
async fn user_keeps_other_permissions_when_queries_are_public() {
    let users = r#"[{"username":"ada","password":"s3cret","perms":["execute"]},{"username":"*","perms":["query"]}]"#;
    let access = Fixture::new(users).load_access_control();
    for (credentials, can_write) in [
        (ada_credentials("s3cret"), true),
        (ada_credentials("wrong"), false),
        (Some(Credentials::token("unknown")), false),
        (None, false),
    ] {
        let identity = access.authorize(credentials, Query, CLIENT_ADDRESS).await.unwrap();
        assert_eq!(identity.has_permission(Execute), can_write);
    }
}
