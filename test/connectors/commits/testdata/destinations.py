# SPDX-License-Identifier: Apache-2.0
"""The independent client for S3 and Iceberg.

Usage: destinations.py URL CATALOG USER PASSWORD NAME create | read DIRECTORY

`create` makes the bucket NAME and the table ns.rows in the table bucket NAME-tables. `read` copies the
bucket to DIRECTORY, and writes the column n of each destination to DIRECTORY/FORMAT.txt.
"""

import pathlib
import sys
from typing import Any

import boto3
import botocore.config
import duckdb
import fastavro
import pyarrow as pa
from pyiceberg.catalog.rest import RestCatalog

url, catalog_url, user, password, bucket, command = sys.argv[1:7]
tables = bucket + "-tables"


def client(service: str) -> Any:
    return boto3.client(
        service, endpoint_url=url, region_name="us-east-1", aws_access_key_id=user, aws_secret_access_key=password,
        config=botocore.config.Config(proxies={}, request_checksum_calculation="when_required"))


def catalog() -> Any:
    return RestCatalog("lake", **{
        "uri": catalog_url, "warehouse": f"s3://{tables}/", "prefix": tables,
        "rest.sigv4-enabled": "true", "rest.signing-name": "s3", "rest.signing-region": "us-east-1",
        "s3.endpoint": url, "client.region": "us-east-1",
        "client.access-key-id": user, "client.secret-access-key": password,
    })


def create() -> None:
    client("s3").create_bucket(Bucket=bucket)
    client("s3tables").create_table_bucket(name=tables)
    lake = catalog()
    lake.create_namespace("ns")
    table = lake.create_table("ns.rows", pa.schema([("n", pa.int64()), pa.field("tag", pa.string(), False)]))
    with table.update_spec() as spec:
        spec.add_identity("tag")


def read(directory: pathlib.Path) -> None:
    s3 = client("s3")
    for page in s3.get_paginator("list_objects_v2").paginate(Bucket=bucket):
        for listed in page["Contents"]:
            path = directory / listed["Key"]
            path.parent.mkdir(exist_ok=True)
            path.write_bytes(s3.get_object(Bucket=bucket, Key=listed["Key"])["Body"].read())
    found = {"iceberg": catalog().load_table("ns.rows").scan().to_arrow()["n"].to_pylist()}
    found["avro"] = [row["n"] for path in directory.glob("avro/*") for row in fastavro.reader(path.open("rb"))]
    for name in "json", "csv", "parquet":
        # The addition fails if an empty object has made DuckDB infer another type.
        found[name] = [row[0] for row in duckdb.sql(f"SELECT n + 0 FROM read_{name}('{directory}/{name}/*')").fetchall()]
    for name, numbers in found.items():
        (directory / f"{name}.txt").write_text("\n".join(map(str, numbers)))


if command == "create":
    create()
else:
    read(pathlib.Path(sys.argv[7]))
