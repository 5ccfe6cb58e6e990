//! Runs the commands of checklist.py on one connection.

use std::io::stdin;

use libsql::{Connection, Transaction, TransactionBehavior, Value};
use serde_json::{Value as Json, json};

use crate::Outcome;

/// Responds to each command on stdin.
pub async fn serve(connection: Connection) -> Outcome {
    let mut session = Session {
        connection,
        transaction: None,
    };
    // Wait on another thread, so that the crate's background tasks can run between commands, as in an application.
    while let Some(line) = tokio::task::spawn_blocking(|| stdin().lines().next()).await? {
        match session.handle(&serde_json::from_str(&line?)?).await {
            Ok(response) => println!("{response}"),
            Err(error) => println!("{}", json!({ "error": error.to_string() })),
        }
    }
    Ok(())
}

struct Session {
    connection: Connection,
    transaction: Option<Transaction>,
}

impl Session {
    async fn handle(&mut self, command: &Json) -> Outcome<Json> {
        if let Some(sql) = command["run"].as_str() {
            let args = command["args"].as_array().into_iter().flatten();
            return self.run(sql, args.map(decode).collect::<Outcome<_>>()?).await;
        }
        if command["begin"] == true {
            let begin = self
                .connection
                .transaction_with_behavior(TransactionBehavior::Immediate);
            self.transaction = Some(begin.await?);
            return Ok(json!({}));
        }
        let transaction = self.transaction.take().ok_or("no transaction is open")?;
        if command["commit"] == true {
            transaction.commit().await?;
        } else {
            transaction.rollback().await?;
        }
        Ok(json!({}))
    }

    async fn run(&self, sql: &str, args: Vec<Value>) -> Outcome<Json> {
        let connection = self.transaction.as_deref().unwrap_or(&self.connection);
        let mut encoded_rows = Vec::new();
        if sql.starts_with("SELECT") {
            let mut rows = connection.query(sql, args).await?;
            while let Some(row) = rows.next().await? {
                let values = (0..rows.column_count()).map(|column| row.get_value(column).map(encode));
                encoded_rows.push(values.collect::<Result<Vec<_>, _>>()?);
            }
        } else {
            connection.execute(sql, args).await?;
        }
        Ok(json!({ "rows": encoded_rows }))
    }
}

fn decode(value: &Json) -> Outcome<Value> {
    if let Some(digits) = value["integer"].as_str() {
        return Ok(Value::Integer(digits.parse()?));
    }
    if let Some(digits) = value["blob"].as_str() {
        return Ok(Value::Blob(hex::decode(digits)?));
    }
    if let Some(text) = value["text"].as_str() {
        return Ok(Value::Text(text.to_string()));
    }
    Ok(value["real"].as_f64().map_or(Value::Null, Value::Real))
}

fn encode(value: Value) -> Json {
    match value {
        Value::Null => Json::Null,
        Value::Integer(integer) => json!({ "integer": integer.to_string() }),
        Value::Real(real) => json!({ "real": real }),
        Value::Text(text) => json!({ "text": text }),
        Value::Blob(bytes) => json!({ "blob": hex::encode(bytes) }),
    }
}
