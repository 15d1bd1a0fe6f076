"""A program written for the Python package of 5ac23bf: client.py CONTEXT"""
import sys, time
from datetime import datetime, timezone
from decimal import Decimal
import nervix

with nervix.connect(sys.argv[1], timeout=60) as c:
    c.execute("CREATE DOMAIN python")
    print(c.execute("CREATE IF NOT EXISTS DOMAIN python").already_existed)
    c.execute("USE python")
    c.execute("CREATE SCHEMA purchase (item STRING, price DECIMAL(9, 2), at DATETIME OPTIONAL, buyer STRUCT(name STRING, age I64) OPTIONAL,"
              " tags MAP(STRING, STRING) OPTIONAL, sizes LIST<I64> OPTIONAL, code BYTES OPTIONAL, card STRING OPTIONAL SENSITIVE)")
    c.execute("CREATE RELAY orders SCHEMA purchase UNBRANCHED")
    c.execute("CREATE INGESTOR orders_in FROM CLIENT SCHEMA purchase TO orders")
    c.execute("CREATE VIEW totals AS SELECT item, COUNT(*) AS n, SUM(price) AS total, AVG(price) AS mean, MAX(at)::DATE AS day FROM orders GROUP BY item")
    c.execute("CREATE MATERIALIZED VIEW kept AS SELECT * FROM orders")
    c.execute("START")
    rows = [{"item": "tea", "price": Decimal("2.50"), "at": datetime(2026, 3, 1, 9, 30, tzinfo=timezone.utc), "buyer": {"name": "Zoë"}, "tags": {"gift": "yes"},
             "sizes": [1, None], "code": b"\x00\xff", "card": "4111"}, {"item": "tea", "price": 3}, {"item": "jam", "price": "0.10", "at": "2026-03-01T10:00:00.000000001+01:00"}]
    with c.subscribe("orders", where="price < 3") as cheap, c.produce("orders_in") as p:
        p.send(rows)
        batch = cheap.next(timeout=60)
        print(len(batch), batch.lost, batch.to_pylist())
        try: p.send([{"item": "tea", "price": Decimal("0.001")}])
        except nervix.Error as e: print(e.code, e.outcome)
    while sum(r["n"] for r in c.query("SELECT * FROM totals").to_pylist()) < 3 or len(c.query("SELECT item FROM kept")) < 3: time.sleep(.05)
    print(c.query("SELECT * FROM totals ORDER BY item").to_pylist())
    print(c.query("SELECT * FROM kept WHERE price = 2.5").to_pylist())
    c.execute("CREATE EMITTER totals_out FROM totals TO CLIENT SCHEMA totals")
    with c.consume("totals_out") as deliveries, c.produce("orders_in") as p:
        seen = []
        for delivery in deliveries:
            seen += [(r["_op"], r["item"], r["total"]) for r in delivery.to_pylist()]
            delivery.ack()
            if len(seen) == 2: p.send_async([{"item": "jam", "price": 1}])
            if len(seen) == 3: break
        print(sorted(seen))
    for statement in "SELECT * FROM nothing", "SELEC 1", "CREATE DOMAIN python":
        try: c.execute(statement)
        except nervix.Error as e: print(e.code)
try: c.execute("LIST DOMAINS")
except nervix.Error as e: print(e.code)
