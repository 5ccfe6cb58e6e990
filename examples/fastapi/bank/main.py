"""The HTTP API. FastAPI runs each request on a thread, with its own session."""

from typing import Annotated

from fastapi import Depends, FastAPI, HTTPException, Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field
from sqlalchemy.exc import IntegrityError, OperationalError
from sqlalchemy.orm import Session, sessionmaker

from bank.database import create_sessionmaker
from bank.models import Account, Transfer
from quorlite.sqlalchemy import run_transaction

Sessions = Annotated[sessionmaker[Session], Depends(create_sessionmaker)]

CENTS_MAX = 10**12

app = FastAPI(title="Bank")


class AccountBody(BaseModel):
    name: str = Field(min_length=1)
    balance: int = Field(ge=0, le=CENTS_MAX)


class TransferBody(BaseModel):
    id: str = Field(min_length=1)
    source: str
    target: str
    amount: int = Field(gt=0, le=CENTS_MAX)


@app.exception_handler(OperationalError)
def report_unavailable(_request: Request, _error: OperationalError) -> JSONResponse:
    # This includes an unknown outcome. Repeating is safe, because a second attempt fails with status 409.
    return JSONResponse({"detail": "the database is unavailable; repeat the request"}, 503)


@app.post("/accounts", status_code=201)
def create_account(body: AccountBody, sessions: Sessions) -> AccountBody:
    try:
        run_transaction(sessions, lambda session: session.add(Account(**body.model_dump())))
    except IntegrityError:
        raise HTTPException(409, f"account {body.name} already exists") from None
    return body


@app.get("/accounts/{name}")
def read_account(name: str, sessions: Sessions) -> AccountBody:
    account = run_transaction(sessions, lambda session: find_account(session, name), lock=False)
    return AccountBody.model_construct(name=account.name, balance=account.balance)


@app.post("/transfers", status_code=201)
def create_transfer(body: TransferBody, sessions: Sessions) -> TransferBody:
    def transfer(session: Session) -> None:
        if session.get(Transfer, body.id):
            raise HTTPException(409, f"transfer {body.id} already exists")
        source, target = find_account(session, body.source), find_account(session, body.target)
        if source.balance < body.amount:
            raise HTTPException(422, "insufficient funds")
        source.balance -= body.amount
        target.balance += body.amount
        session.add(Transfer(**body.model_dump()))

    # If a node fails during the transaction, this calls `transfer` again.
    run_transaction(sessions, transfer)
    return body


def find_account(session: Session, name: str) -> Account:
    account = session.get(Account, name)
    if account is None:
        raise HTTPException(404, f"account {name} does not exist")
    return account
