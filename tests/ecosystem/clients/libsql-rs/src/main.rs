//! The libsql crate in remote mode: parameters, batches, transactions, conflicts and a failover.
//!
//! With the arguments `http URL`, runs the commands of checklist.py instead.

mod checklist;

use std::error::Error;
use std::io::stdin;

use libsql::{Builder, Connection, TransactionBehavior, named_params};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

async fn connect(url: &str) -> libsql::Result<Connection> {
    let token = std::env::var("QUORLITE_TOKEN").unwrap_or_default();
    Builder::new_remote(url.to_string(), token).build().await?.connect()
}

async fn connect_to_node(address: &str) -> libsql::Result<Connection> {
    let scheme = std::env::var("QUORLITE_SCHEME").unwrap_or_else(|_| "http".to_string());
    connect(&format!("{scheme}://{address}")).await
}

async fn read_balances(db: &Connection) -> libsql::Result<Vec<i64>> {
    let mut rows = db.query("SELECT balance FROM account ORDER BY id", ()).await?;
    let mut balances = Vec::new();
    while let Some(row) = rows.next().await? {
        balances.push(row.get(0)?);
    }
    Ok(balances)
}

// The next two functions are from the retry loop in docs/connecting/rust.md.

fn is_retryable(error: &libsql::Error) -> bool {
    let text = error.to_string();
    text.contains("SQLITE_BUSY") || text.contains("TRANSACTION_TIMEOUT")
}

async fn transfer(db: &Connection) -> libsql::Result<()> {
    let tx = db.transaction_with_behavior(TransactionBehavior::Immediate).await?;
    tx.execute("UPDATE account SET balance = balance - 10 WHERE id = 1", ())
        .await?;
    tx.execute("UPDATE account SET balance = balance + 10 WHERE id = 2", ())
        .await?;
    tx.commit().await
}

async fn test_statements(db: &Connection) -> Outcome {
    db.execute_batch(
        "CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER CHECK (balance >= 0));
         INSERT INTO account VALUES (1, 100);",
    )
    .await?;
    let insert = db.prepare("INSERT INTO account (balance) VALUES (:balance)").await?;
    assert_eq!(insert.execute(named_params! { ":balance": 0 }).await?, 1);
    assert_eq!(db.last_insert_rowid(), 2);
    assert_eq!(db.execute("UPDATE account SET balance = balance + ?", [0]).await?, 2);

    let overdraft = "UPDATE account SET balance = 7 WHERE id = 1; UPDATE account SET balance = -1 WHERE id = 2;";
    let Err(error) = db.execute_transactional_batch(overdraft).await else {
        panic!("a batch violated a constraint")
    };
    assert!(error.to_string().contains("CHECK constraint failed"), "{error}");
    assert!(!is_retryable(&error), "{error}");
    assert_eq!(read_balances(db).await?, [100, 0]);
    Ok(())
}

async fn test_transactions(db: &Connection, other: &Connection) -> Outcome {
    transfer(db).await?;

    let tx = db.transaction().await?;
    tx.execute("UPDATE account SET balance = 80 WHERE id = 1", ()).await?;
    tx.execute("SAVEPOINT s", ()).await?;
    tx.execute("DELETE FROM account", ()).await?;
    tx.execute("ROLLBACK TO s", ()).await?;
    assert_eq!(read_balances(&tx).await?, [80, 10]);
    assert_eq!(read_balances(other).await?, [90, 10]);
    tx.commit().await?;
    assert_eq!(read_balances(other).await?, [80, 10]);

    // An early return with `?` drops the transaction.
    let tx = db.transaction().await?;
    tx.execute("DELETE FROM account", ()).await?;
    drop(tx);
    transfer(other).await?;
    assert_eq!(read_balances(db).await?, [70, 20]);

    let tx = db.transaction_with_behavior(TransactionBehavior::ReadOnly).await?;
    assert_eq!(read_balances(&tx).await?, [70, 20]);
    assert!(tx.execute("DELETE FROM account", ()).await.is_err());
    tx.rollback().await?;
    Ok(())
}

async fn test_conflict(db: &Connection, other: &Connection) -> Outcome {
    let tx = db.transaction().await?;
    assert_eq!(read_balances(&tx).await?, [70, 20]);
    transfer(other).await?;
    let Err(error) = tx.execute("UPDATE account SET balance = 71 WHERE id = 1", ()).await else {
        panic!("an update was lost")
    };
    assert!(is_retryable(&error), "{error}");
    drop(tx);
    transfer(db).await?;
    assert_eq!(read_balances(db).await?, [50, 40]);
    Ok(())
}

async fn test_failover(follower: &str) -> Outcome {
    let db = connect_to_node(follower).await?;
    let tx = db.transaction_with_behavior(TransactionBehavior::Immediate).await?;
    tx.execute("DELETE FROM account", ()).await?;

    println!("kill leader");
    assert_eq!(stdin().lines().next().transpose()?.as_deref(), Some("killed"));

    let Err(error) = tx.commit().await else {
        panic!("a transaction committed although its node crashed")
    };
    assert!(is_retryable(&error), "{error}");
    transfer(&db).await?;
    assert_eq!(read_balances(&db).await?, [40, 50]);
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Outcome {
    if let Some(url) = std::env::args().nth(2) {
        return checklist::serve(connect(&url).await?).await;
    }
    let single_node = std::env::var("QUORLITE_ONE")?;
    let three = std::env::var("QUORLITE_THREE")?;
    let follower = three.split(',').nth(1).ok_or("expected three nodes")?;
    for address in [&single_node, follower] {
        let db = connect_to_node(address).await?;
        let other = connect_to_node(address).await?;
        test_statements(&db).await?;
        test_transactions(&db, &other).await?;
        test_conflict(&db, &other).await?;
    }
    test_failover(follower).await
}
