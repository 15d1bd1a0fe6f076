// SPDX-License-Identifier: Apache-2.0

// Starting points for the editor. The first defines the schema and the relays that the others use.

/** @type {Record<string, {title: string, about: string, text: string}>} */
export const templates = {
  pipeline: {
    title: "Whole pipeline",
    about: "Reads JSON lines from a file, filters them and writes them to another file.",
    text: `CREATE SCHEMA purchase (id I64, customer STRING, amount F64, at DATETIME);
CREATE RELAY purchases SCHEMA purchase UNBRANCHED;
CREATE RELAY results SCHEMA purchase UNBRANCHED;
CREATE INGESTOR reader FROM FILE 'orders.ndjson' FOLLOW DECODE JSON TIMESTAMP AT at TO purchases;
CREATE JUNCTION large FROM purchases WHERE amount > 100.0 TO results;
CREATE EMITTER writer FROM results TO FILE 'out/large.ndjson' ENCODE JSON;`,
  },
  view: {
    title: "SQL view",
    about: "Keeps the result of a query over a file up to date.",
    text: `CREATE TABLE sales (customer VARCHAR NOT NULL, amount DECIMAL(12,2))
  FROM FILE 'orders.ndjson' FOLLOW DECODE JSON;
CREATE VIEW totals AS SELECT customer, SUM(amount) AS total FROM sales GROUP BY customer;`,
  },
  schema: {
    title: "Schema",
    about: "Declares the fields of a row.",
    text: "CREATE SCHEMA customer (name STRING, email STRING OPTIONAL SENSITIVE);",
  },
  kafka: {
    title: "Kafka source",
    about: "Reads a topic into a relay. Creating a client requires ADMIN.",
    text: `CREATE CLIENT broker TYPE KAFKA CONFIG {'bootstrap.servers' = 'kafka:9092'};
CREATE INGESTOR consumer
  FROM KAFKA broker TOPIC 'purchases' OFFSET BY CONSUMER GROUP 'nervix'
  DECODE JSON
  TO purchases;`,
  },
  endpoint: {
    title: "HTTP source",
    about: "Accepts rows that are posted to a path.",
    text: `CREATE VHOST public 'localhost';
CREATE ENDPOINT hook ON public PATH '/purchases' TYPE HTTP;
CREATE INGESTOR receiver FROM ENDPOINT hook DECODE JSON TO purchases;`,
  },
  junction: {
    title: "Junction",
    about: "Filters, transforms, merges and splits rows.",
    text: `CREATE JUNCTION tidy FROM purchases WHERE amount > 0.0
  TO results INHERIT ALL SET customer = lower(input.customer);`,
  },
  window: {
    title: "Window",
    about: "Aggregates the rows of each branch over event time.",
    text: `CREATE WINDOW PROCESSOR per_minute FROM purchases
  WIDTH 1m DURATION STEP 1m DURATION ALIGNED ALLOWED LATENESS 5s
  TO results SET id = MAX(input.id), customer = 'all', amount = SUM(input.amount), at = window_start();`,
  },
  deduplicator: {
    title: "Deduplicator",
    about: "Passes the first row of each key.",
    text: "CREATE DEDUPLICATOR once FROM purchases DEDUPLICATE ON id MAX TIME 1h TO results;",
  },
  reorderer: {
    title: "Reorderer",
    about: "Holds rows for a while and emits them in order.",
    text: "CREATE REORDERER sorter FROM purchases BY at, id MAX TIME 5s TO results;",
  },
  correlator: {
    title: "Correlator",
    about: "Pairs the rows of two streams.",
    text: `CREATE RELAY pairs SCHEMA purchase UNBRANCHED;
CREATE CORRELATOR pairing LEFT FROM purchases RIGHT FROM results
  CORRELATE WHERE left.id = right.id MATCH EARLIEST MAX TIME 1m ON CORRELATION TIMEOUT DROP, DROP
  TO pairs SET id = left.id, customer = left.customer, amount = right.amount, at = right.at;`,
  },
  generator: {
    title: "Generator",
    about: "Emits the entries of a materialized relay at a fixed interval.",
    text: `CREATE RELAY newest SCHEMA purchase UNBRANCHED WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE GENERATOR repeater USING MATERIALIZED STATE newest EACH 1m
  TO results SET id = relay_state.newest.id, customer = 'last', amount = 0.0, at = now();`,
  },
  wasm: {
    title: "WASM processor",
    about: "Runs a module that was uploaded as a resource.",
    text: `CREATE WASM PROCESSOR score FROM purchases
  USING RESOURCE modules VERSION LATEST FILE 'score.wasm' MAX FUEL 1000000 MAX MEMORY 16MiB
  TO results ON GLOBAL ERROR LOG;`,
  },
  postgres: {
    title: "PostgreSQL sink",
    about: "Inserts or updates rows in a table. Creating a client requires ADMIN.",
    text: `CREATE CLIENT db TYPE POSTGRES
  CONFIG {'addr' = 'postgres://shop:{{ secret.db }}@db/shop?sslmode=verify-full'};
CREATE EMITTER saver FROM results TO POSTGRES db INSERT TO TABLE 'purchases'
  ON CONFLICT ('id') DO UPDATE;`,
  },
};
