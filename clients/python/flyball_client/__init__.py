"""Applies a Flyball sidecar's limits to tools that make no HTTP calls.

See docs/guides/your-own-code.md#limit-a-function in the Flyball repository.
"""

from ._denied import DeniedError
from ._limited import limited
from ._usage import report_usage

__all__ = ["DeniedError", "limited", "report_usage"]
