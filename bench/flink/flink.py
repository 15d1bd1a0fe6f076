# SPDX-License-Identifier: Apache-2.0
"""Measures Flink SQL jobs, for the benchmarks that compare Nervix with Flink."""

import argparse
import itertools
import re
import shutil
import statistics
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

JAVA = [
    "java",
    "-Xmx2g",
    "-XX:+UseSerialGC",
    "-XX:-UseDynamicNumberOfCompilerThreads",  # Jobs.java reads the CPU time of these threads.
    "--add-opens=java.base/java.util=ALL-UNNAMED",
    "--add-opens=java.base/java.lang=ALL-UNNAMED",
]

# A job without rows, whose CPU time is that of deploying and ending a job.
EMPTY = """CREATE TABLE no_rows (n BIGINT) WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '{input}/empty');
{to_file} SELECT n FROM no_rows;
"""


class Times(NamedTuple):
    """The seconds that a job took."""

    wall: float
    cpu: float


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--flink", type=Path, help="also run Flink from this directory; see `make bench-out/flink/ready`")
    parser.add_argument("--warm-up", type=int, default=100_000, help="lines of each input in Flink's warm-up; 0 for none")


def output(directory: Path, job: str) -> Path:
    """Returns a glob for the files that a measured job wrote in its first round."""
    return directory / "flink" / f"{job}-0" / "**" / "part-*"


def measure(
    home: Path,
    directory: Path,
    inputs: list[str],
    jobs: dict[str, str],
    warm_up: int,
    rounds: int,
    parallelism: int = 1,
) -> dict[str, Times]:
    """Runs the jobs in one JVM, in directory, and returns the median times of each over so many rounds.

    A job is a script whose statements end with a semicolon and a newline. In it, {input} stands for the
    directory of the files named by inputs. Its last statement is a query after {to_file}, {to_nothing}, or
    {to_partitions}, which partitions by the columns dt and hm.

    Each job first runs unmeasured on the first warm_up lines of the inputs. The result excludes planning,
    the JIT compiler, and the time of a job without rows.
    """
    work = directory / "flink"
    shutil.rmtree(work, ignore_errors=True)
    samples = work / "samples"
    samples.mkdir(parents=True)
    (samples / "empty").touch()
    for name in inputs:
        with open(directory / name, "rb") as source, open(samples / name, "wb") as sample:
            sample.writelines(itertools.islice(source, warm_up))

    runs = [(f"{name}-warm-up", sql, samples) for name, sql in jobs.items() if warm_up]
    runs.append(("empty-warm-up", EMPTY, samples))
    for number in range(rounds):
        runs.append((f"empty-{number}", EMPTY, samples))
        runs += [(f"{name}-{number}", sql, directory) for name, sql in jobs.items()]
    for name, sql, source_directory in runs:
        files = f"WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '{work / name}') AS"
        script = re.sub(r"^--.*\n", "", sql, flags=re.MULTILINE).format(
            input=source_directory,
            to_file=f"CREATE TABLE sink {files}",
            to_partitions=f"CREATE TABLE sink PARTITIONED BY (dt, hm) {files}",
            to_nothing="CREATE TABLE sink WITH ('connector' = 'blackhole') AS",
        )
        (work / f"{name}.sql").write_text(script)

    home, log = home.resolve(), work / "log"
    command = [*JAVA, f"-Dparallelism={parallelism}", "-cp", f"{home}:{home}/lib/*", "Jobs", str(work / "checkpoints")]
    command += [str(work / f"{name}.sql") for name, _, _ in runs]
    print(f"Running {len(runs)} Flink jobs; see {log}", file=sys.stderr)
    with open(log, "wb") as errors:
        done = subprocess.run(command, cwd=directory, stdout=subprocess.PIPE, stderr=errors, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"Flink failed; see {log}")
    lines = zip(runs, done.stdout.splitlines(), strict=True)
    times = {name: Times(*map(float, line.split())) for (name, _, _), line in lines}

    def median(name: str) -> Times:
        samples = [times[f"{name}-{number}"] for number in range(rounds)]
        return Times(statistics.median(t.wall for t in samples), statistics.median(t.cpu for t in samples))

    empty = median("empty")
    return {name: Times(median(name).wall - empty.wall, median(name).cpu - empty.cpu) for name in jobs}
