# Loaded by PYTHONPATH into the Python processes of a governed command. Python 2 must be able to parse this file.
#
# The hooks are compiled under a name in angle brackets, which coverage tools and tracers skip. Launchers that chain to
# the next sitecustomize may run this file again, but the hooks are installed once.
import sys

if sys.version_info >= (3, 6):
    if "flyball_capture" not in sys.modules:
        import os

        hooks = type(sys)("flyball_capture")
        hooks.FOLDER = os.path.dirname(__file__)
        try:
            with open(os.path.join(hooks.FOLDER, "flyball_capture.py"), "rb") as file:
                exec(compile(file.read(), "<flyball_capture>", "exec"), vars(hooks))
            sys.modules["flyball_capture"] = hooks
        except OSError:
            pass  # The run has just ended.
    if "flyball_capture" in sys.modules:
        sys.modules["flyball_capture"].run_next_sitecustomize()
