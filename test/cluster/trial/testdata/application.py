# SPDX-License-Identifier: Apache-2.0
"""A shop that writes through SQLAlchemy's ORM, with a thread for each clerk.

The argument is the number of clerks. A request has the URL of a database and a transaction as JSON; see
startPython and transaction in the test. After an error, the request can be repeated. A clerk's session
ends if an acknowledged transaction is missing.
"""

import functools
import json
import sys
import threading
from datetime import datetime
from decimal import Decimal
from typing import Any

import sqlalchemy as sa
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column


class Base(DeclarativeBase):
    id: Mapped[int] = mapped_column(primary_key=True, autoincrement=False)


class Progress(Base):
    __tablename__ = "progress"
    step: Mapped[int]


class Account(Base):
    __tablename__ = "accounts"
    cents: Mapped[int]


class Order(Base):
    __tablename__ = "orders"
    account: Mapped[int]
    product: Mapped[int]
    shop: Mapped[int]
    amount: Mapped[Decimal] = mapped_column(sa.Numeric(12, 2))
    status: Mapped[str]


class Payment(Base):
    __tablename__ = "payments"
    account: Mapped[int]
    shop: Mapped[int]
    cents: Mapped[int]
    paid_at: Mapped[datetime] = mapped_column(sa.DateTime(timezone=True))


@functools.cache
def engine_of(url: str) -> sa.Engine:
    address = sa.make_url(url).set(drivername="postgresql+psycopg")
    return sa.create_engine(address, isolation_level="REPEATABLE READ", pool_size=0)


ADVANCE = (
    sa.update(Progress)
    .where(Progress.id == sa.bindparam("clerk"), Progress.step == sa.bindparam("previous"))
    .values(step=Progress.step + 1)
)


def apply(session: Session, tx: dict[str, Any]) -> None:
    step, cents = tx["Step"], tx["Cents"]
    if session.connection().execute(ADVANCE, {"clerk": tx["Clerk"], "previous": step - 1}).rowcount == 0:
        stored = session.get_one(Progress, tx["Clerk"]).step
        if stored != step:
            raise AssertionError(f"step {step - 1} was acknowledged, but the database is at step {stored}")
        return  # an earlier attempt has committed

    common = {"id": tx["NewOrder"], "account": tx["Buyer"], "shop": tx["Shop"]}
    match tx["Kind"]:
        case "order":
            session.delete(session.get_one(Order, tx["OldOrder"]))
            session.add(Order(**common, product=tx["Product"], amount=Decimal(cents) / 100, status="new"))
        case "payment":
            session.get_one(Account, tx["Buyer"]).cents -= cents
            session.get_one(Account, tx["Seller"]).cents += cents
            session.add(Payment(**common, cents=cents, paid_at=datetime.fromisoformat(tx["PaidAt"])))
        case "status":
            session.get_one(Order, tx["ChangedOrder"]).status = tx["Status"]


def serve(clerk: int) -> None:
    with open(3 + 2 * clerk) as requests, open(4 + 2 * clerk, "w", buffering=1) as responses:
        for line in requests:
            url, tx = line.split(maxsplit=1)
            try:
                with Session(engine_of(url), autoflush=False) as session, session.begin():
                    apply(session, json.loads(tx))
                print("ok", file=responses)
            except sa.exc.DBAPIError as error:
                print(repr(error.orig), file=responses)


if __name__ == "__main__":
    for number in range(int(sys.argv[1])):
        threading.Thread(target=serve, args=[number]).start()
