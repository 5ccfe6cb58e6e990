//! Tests for the cache of table and column names.

use std::net::TcpListener;
use std::rc::Rc;
use std::time::Duration;

use client::{ClientSettings, ClientTlsOptions, Endpoints};

use super::SchemaCache;
use crate::client::ApiClient;

#[test]
fn failed_lookup_is_not_cached() {
    // This server never responds, so the lookup times out.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let settings = ClientSettings {
        endpoints: Endpoints::parse(&format!("http://{}/", listener.local_addr().unwrap())).unwrap(),
        credentials: None,
        timeout: Duration::from_millis(10),
        tls: ClientTlsOptions::default(),
    };
    let cache = SchemaCache::new(Rc::new(ApiClient::new(settings).unwrap()));
    assert_eq!(cache.load_names().tables().count(), 0);
    assert!(cache.cached.borrow().is_none());
}
