# SPDX-License-Identifier: Apache-2.0
"""Runs one dbt command for each line of JSON on stdin, so that dbt is imported only once."""

import gc
import json
import os
import sys

from dbt.cli.main import dbtRunner


def main() -> None:
    gc.disable()  # the process is short-lived
    for line in sys.stdin:
        request = json.loads(line)
        os.environ.update(request["env"])
        run = dbtRunner().invoke([*request["args"], "--log-level=none", "--log-level-file=none", "--no-write-json"])
        results = [f"{r.node.name}: {r.status}: {r.message}" for r in getattr(run.result, "results", [])]
        print(json.dumps({"success": run.success, "error": str(run.exception), "results": sorted(results)}), flush=True)


if __name__ == "__main__":
    main()
