from pathlib import Path


def delete_file(path: str) -> str:
    """Deletes a file."""
    Path(path).unlink()
    return "deleted"


def read_file(path: str) -> str:
    """Reads a file."""
    return Path(path).read_text()
