from concurrent.futures import ThreadPoolExecutor

from alembic import command


def transfer(client, transfer_id, amount, target="bob"):
    body = {"id": transfer_id, "source": "ada", "target": target, "amount": amount}
    return client.post("/transfers", json=body).status_code


def read_balances(client):
    return [client.get(f"/accounts/{name}").json()["balance"] for name in ("ada", "bob")]


def test_migrations_match_the_models(migrated_database):
    command.check(migrated_database)


def test_duplicate_account_is_a_conflict(client):
    assert client.post("/accounts", json={"name": "ada", "balance": 5}).status_code == 409


def test_repeated_transfer_moves_money_once(client):
    assert [transfer(client, "t1", 30), transfer(client, "t1", 30)] == [201, 409]
    assert read_balances(client) == [70, 30]


def test_invalid_transfers_change_nothing(client):
    assert [transfer(client, "t1", 101), transfer(client, "t2", 1, target="eve")] == [422, 404]
    assert read_balances(client) == [100, 0]


def test_concurrent_transfers_cannot_overdraw(client):
    with ThreadPoolExecutor(4) as threads:
        statuses = list(threads.map(lambda number: transfer(client, f"t{number}", 10), range(16)))
    assert sorted(statuses) == [201] * 10 + [422] * 6
    assert read_balances(client) == [0, 100]
