# SPDX-License-Identifier: Apache-2.0
"""Initiates the replica set of the MongoDB server at a URL, and runs commands in its database.

A request is a list of commands as JSON; see startSessions in the test.
"""

import json
import sys
from urllib.parse import urlsplit

import pymongo


def main() -> None:
    client: pymongo.MongoClient = pymongo.MongoClient(sys.argv[1], serverSelectionTimeoutMS=5000)
    host = urlsplit(sys.argv[1]).netloc
    client.admin.command("replSetInitiate", {"_id": "test", "members": [{"_id": 0, "host": host}]})
    database = client.get_default_database()
    with open(3) as requests, open(4, "w", buffering=1) as responses:
        for line in requests:
            try:
                replies = [database.command(c | {"writeConcern": {"w": "majority"}}) for c in json.loads(line)]
                errors = [r for r in replies if "writeErrors" in r or "writeConcernError" in r]
                print(errors or "ok", file=responses)
            except pymongo.errors.PyMongoError as error:
                print(type(error).__name__, file=responses)


if __name__ == "__main__":
    main()
