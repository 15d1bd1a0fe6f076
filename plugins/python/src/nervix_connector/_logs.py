# SPDX-License-Identifier: Apache-2.0
"""Passes the records of the module `logging` to the host."""

import json
import logging
from contextvars import ContextVar

labels: ContextVar[dict[str, str]] = ContextVar("labels")
"""Names the source or sink of the current thread, with the key source_name or sink_name."""

# The levels of the protocol, with their names and those of Python.
_LEVELS = [
    (-4, "DEBUG", logging.DEBUG),
    (0, "INFO", logging.INFO),
    (4, "WARN", logging.WARNING),
    (8, "ERROR", logging.ERROR),
]


class _JSONFormatter(logging.Formatter):
    def format(self, record: logging.LogRecord) -> str:
        names = [name for _, name, level in _LEVELS if level <= record.levelno]
        fields = {"level": names[-1] if names else "DEBUG", "msg": record.getMessage(), **labels.get({})}
        if record.exc_info:
            fields["trace"] = self.formatException(record.exc_info)
        # The host could not recognize an escaped secret.
        return json.dumps(fields, ensure_ascii=False)


def log_to_host() -> None:
    """Replaces the handlers of the root logger."""
    handler = logging.StreamHandler()
    handler.setFormatter(_JSONFormatter())
    logging.basicConfig(handlers=[handler], level=logging.INFO, force=True)


def apply_host_level(host_level: int) -> None:
    """Discards the records that the host would discard."""
    levels = [level for number, _, level in _LEVELS if number >= host_level]
    logging.getLogger().setLevel(min(levels, default=logging.ERROR))
