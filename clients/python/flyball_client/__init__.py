"""Puts tools that make no HTTP call under the limits of a Flyball sidecar. See docs/guides/your-own-code.md#limit-a-function of Flyball."""

from ._denied import DeniedError
from ._limited import limited
from ._usage import report_usage

__all__ = ["DeniedError", "limited", "report_usage"]
