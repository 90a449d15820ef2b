# The hooks for Python. A connection to a captured address goes to the sidecar, and trusts its CA whatever roots the
# client has chosen. Other hosts are only reported. sitecustomize.py runs this file, and sets FOLDER to the directory of
# both.
import errno
import os
import sys

# A placeholder address for a captured host between DNS lookup and `connect`, because anyio keeps only the address.
# Each tool server has a placeholder of its own.
MARK = "127.70.66.1"
settings = {}

# socket.AI_PASSIVE and socket.SOCK_DGRAM.
PASSIVE, DATAGRAM = 1, 2


def read_file(name):
    try:
        with open(os.path.join(FOLDER, name), "rb") as file:
            return file.read()
    except OSError:
        return b""


# Read eagerly, because the run may end before the first connection. The settings are parsed lazily.
SETTINGS_TEXT = read_file("capture.json") or b'{"names": [], "addresses": []}'


def setting(name):
    if not settings:
        import json

        settings.update(json.loads(SETTINGS_TEXT))
    return settings.get(name)


def to_text(host):
    """Converts bytes to a string, because comparing the two is an error under `python -bb`."""
    return host.decode("latin-1") if isinstance(host, (bytes, bytearray)) else str(host)


def is_in(name, host, ending=""):
    """As in a certificate, * matches the first label."""
    text = to_text(host).lower().rstrip(".")
    return text + ending in setting(name) or "*." + text.partition(".")[2] + ending in setting(name)


def to_port(port):
    return {"https": 443, "http": 80}.get(to_text(port), to_text(port))


def is_captured(host, port):
    return is_in("addresses", host, ":%s" % to_port(port))


def find_tool(host, port):
    """Returns the sidecar's listener for a tool server, given its name, its IP address or its placeholder."""
    text = to_text(host).lower().rstrip(".")
    address = "%s:%s" % (text, to_port(port))
    return next((tool for tool in setting("tools") or () if address in tool["addresses"] or text == tool["placeholder"]), None)


def is_mark(address):
    return address == MARK or any(address == tool["placeholder"] for tool in setting("tools") or ())


def mark_of(name, port):
    tool = find_tool(name, port)
    return tool["placeholder"] if tool else MARK


reported = set()
MAX_REPORTED = 1000

# A report must fit in a file name.
MAX_PATH_LENGTH = 100


def report(text, create=os.open, close=os.close):
    """cli/run/observe/hook-reports.ts describes the format. The defaults are bound before a test can mock them."""
    if text in reported or not setting("reports"):
        return
    if len(reported) >= MAX_REPORTED:
        reported.clear()
    reported.add(text)
    try:
        close(create(setting("reports")["folder"] + "/" + text.replace("/", "+"), os.O_CREAT | os.O_EXCL, 0o600))
    except Exception:
        # Another process has reported it, the run has ended, or a sandbox or an audit hook forbids it.
        pass


# The latest lookups of hosts that are not captured, as (IP address, port, host). `connect` gets only the address.
lookups = []
MAX_LOOKUPS = 1000


def record_lookup(host, port, found):
    if host and port and not is_captured(host, port):
        lookups.extend([(entry[4][0], entry[4][1], to_text(host)) for entry in found])
        del lookups[:-MAX_LOOKUPS]
    record_addresses(host, [entry[4][0] for entry in found])


def report_connection(address, port):
    """Reports a connection that is not captured, under the host names that were resolved to its address."""
    found = [each for each in lookups[:] if each[0] == address and each[1] == port]
    # Hosts may share an address, but most clients pass on the same string object that the lookup returned.
    hosts = {host for ip, _, host in found if ip is address} or {host for _, _, host in found}
    for host in hosts if is_ip(address) else [address]:
        if host and port and host not in ("localhost", "127.0.0.1", "::1"):
            report("connect %s %s" % (host, to_port(port)))
            if found:
                report("address %s %s" % (os.getpid(), address))


def report_request(method, scheme, host, port, target):
    """Reports a request that is not captured and looks like a model call."""
    scheme, host, path = to_text(scheme), to_text(host), to_text(target).partition("?")[0]
    port = to_port(port or scheme)
    if to_text(method).upper() != "POST" or not path.startswith("/") or not setting("reports") or is_captured(host, port):
        return
    import re

    ending = re.search(setting("reports")["modelPath"], path)
    if ending:
        shown = path if len(path) <= MAX_PATH_LENGTH else "/_/v1" + ending.group()
        report("post %s://%s:%s%s" % (scheme, "[%s]" % host if ":" in host else host, port, shown))


def is_ip(host):
    return ":" in to_text(host) or to_text(host).replace(".", "").isdigit()


# The results of lookups that gave no port, or another one, for a captured name: (IP address, name) by the id of the
# address. Other hosts may share an address, so only that very string stands for the name.
resolved = {}


def record_addresses(host, addresses):
    if not host or is_ip(host) or to_text(host) == "localhost":
        return
    if any(is_captured(host, port) for port in {each.rpartition(":")[2] for each in setting("addresses")}):
        if len(resolved) >= MAX_LOOKUPS:
            resolved.clear()
        resolved.update({id(address): (address, host) for address in addresses if not is_mark(address)})


def mark_of_resolved(address, port):
    """Returns the placeholder of the captured name that was resolved to this address, or None."""
    entry = resolved.get(id(address))
    return mark_of(entry[1], port) if entry is not None and is_captured(entry[1], port) else None


def marked(host, port, flags):
    """Returns the placeholder of a captured name. Skips lookups for binding, and addresses that `connect` handles."""
    if flags & PASSIVE:
        return host
    if to_text(host) == "localhost" or is_ip(host):
        return mark_of_resolved(host, port) or host
    return mark_of(host, port) if is_captured(host, port) else host


def is_down(host, port):
    """Programs connect to a local port to check whether its server is running, so probe the real server first."""
    import _socket

    if host not in ("localhost", "127.0.0.1", "::1"):
        return False
    for family, kind, _, _, address in _socket.getaddrinfo(host, port, 0, _socket.SOCK_STREAM):
        try:
            probe = _socket.socket(family, kind)
        except OSError:
            continue
        probe.settimeout(1)
        error = probe.connect_ex(address)
        probe.close()
        if error != errno.ECONNREFUSED:
            return False
    return True


def is_other_host(address):
    """Whether this string came from the lookup of an uncaptured host, which may share an upstream's IP address."""
    return any(ip is address for ip, _, _ in lookups[:])


# The port of the latest connection, if that went to an IP address that did not come from the lookup of a name.
unnamed_port = None


def is_unnamed(address):
    is_named = any(ip == address and not is_ip(host) for ip, _, host in lookups[:])
    return is_ip(address) and address not in ("127.0.0.1", "::1") and not is_named


def report_own_resolver(name):
    """Call when TLS starts for a captured name. With asyncio the socket is not known, so assume the latest one."""
    port = unnamed_port
    if port and is_captured(name, port):
        report("resolved %s %s" % (to_text(name), to_port(port)))


def redirected(host, port):
    global unnamed_port
    host = mark_of_resolved(host, port) or to_text(host)
    is_redirected = is_mark(host) or (is_captured(host, port) and not is_other_host(host) and not is_down(host, port))
    unnamed_port = port if not is_redirected and is_unnamed(host) else None
    if not is_redirected:
        report_connection(host, port)
        return None
    tool = find_tool(host, port)
    return (tool["host"], tool["port"]) if tool else ("127.0.0.1", setting("port"))


def replace(owner, name, wrapper):
    """Gives the wrapper the identity of the function that it replaces, so that it can be pickled and inspected."""
    original = getattr(owner, name)
    is_class = isinstance(owner, type)
    wrapper.__module__ = owner.__module__ if is_class else owner.__name__
    wrapper.__qualname__ = "%s.%s" % (owner.__qualname__, name) if is_class else name
    wrapper.__name__, wrapper.__doc__, wrapper.__wrapped__ = name, original.__doc__, original
    setattr(owner, name, wrapper)


def hook_resolver(module):
    look_up = module.getaddrinfo

    def getaddrinfo(host, port, family=0, type=0, proto=0, flags=0):
        found = look_up(marked(host, port, flags), port, family, type, proto, flags)
        if not flags & PASSIVE and type != DATAGRAM:
            record_lookup(host, port, found)
        return found

    def recording(resolve):
        def wrapped(host):
            found = resolve(host)
            record_addresses(host, [found] if isinstance(found, str) else found[2])
            return found

        return wrapped

    replace(module, "getaddrinfo", getaddrinfo)
    for name in ("gethostbyname", "gethostbyname_ex"):
        replace(module, name, recording(getattr(module, name)))


# The address that each connecting socket was given in uvloop, which passes only a copy of it to `connect`.
uvloop_addresses = {}


def hook_socket(socket):
    def redirecting(connect):
        def wrapped(self, address):
            is_tcp = self.family in (socket.AF_INET, socket.AF_INET6) and self.type & socket.SOCK_STREAM
            given = uvloop_addresses.get(id(self), address)
            other = is_tcp and isinstance(given, tuple) and len(given) > 1 and redirected(*given[:2])
            if other and self.family == socket.AF_INET6:
                other = ("::ffff:" + other[0], other[1])
            return connect(self, other or address)

        return wrapped

    hook_resolver(socket)
    for name in ("connect", "connect_ex"):
        replace(socket.socket, name, redirecting(getattr(socket.socket, name)))


def hook_ssl(ssl):
    def trusting(wrap):
        def wrapped(self, *args, **kwargs):
            # anyio passes the name by position.
            names = [name for name in (kwargs.get("server_hostname"),) + args if isinstance(name, (str, bytes))]
            for name in names:
                if is_in("names", name):
                    self.load_verify_locations(cadata=setting("ca"))
                    report_own_resolver(name)
            return wrap(self, *args, **kwargs)

        return wrapped

    for name in ("wrap_socket", "wrap_bio"):
        replace(ssl.SSLContext, name, trusting(getattr(ssl.SSLContext, name)))


def hook_pyopenssl(ssl):
    """pyOpenSSL verifies certificates by itself, but its sockets are redirected like any other."""
    set_name = ssl.Connection.set_tlsext_host_name

    def set_tlsext_host_name(self, name):
        if is_in("names", name):
            from OpenSSL import crypto

            ca = crypto.load_certificate(crypto.FILETYPE_PEM, setting("ca").encode())
            self.get_context().get_cert_store().add_cert(ca)
            report_own_resolver(name)
        return set_name(self, name)

    replace(ssl.Connection, "set_tlsext_host_name", set_tlsext_host_name)


def hook_uvloop(uvloop):
    """Hooks uvloop separately, because it resolves names and connects in C."""
    look_up, create, connect = uvloop.Loop.getaddrinfo, uvloop.Loop.create_connection, uvloop.Loop.sock_connect

    async def getaddrinfo(self, host, port, **kwargs):
        found = await look_up(self, marked(host, port, kwargs.get("flags", 0)), port, **kwargs)
        record_lookup(host, port, found)
        return found

    def create_connection(self, protocol_factory, host=None, port=None, **kwargs):
        other = host and redirected(host, port)
        if other and kwargs.get("ssl") and not kwargs.get("server_hostname"):
            kwargs["server_hostname"] = host
        return create(self, protocol_factory, *(other or (host, port)), **kwargs)

    async def sock_connect(self, sock, address):
        uvloop_addresses[id(sock)] = address
        try:
            return await connect(self, sock, address)
        finally:
            uvloop_addresses.pop(id(sock), None)

    replace(uvloop.Loop, "sock_connect", sock_connect)
    replace(uvloop.Loop, "getaddrinfo", getaddrinfo)
    replace(uvloop.Loop, "create_connection", create_connection)


def hook_aiohttp(resolver):
    """Makes aiohttp use its threaded resolver, because it resolves names in C if aiodns is installed."""
    resolver.DefaultResolver = resolver.ThreadedResolver


def hook_psycopg(conninfo):
    """psycopg resolves names in Python, but connects in C, where a placeholder leads nowhere. Lets libpq resolve them."""
    make = conninfo.make_conninfo

    def make_conninfo(*args, **kwargs):
        if any(map(is_mark, str(kwargs.get("hostaddr")).split(","))):
            del kwargs["hostaddr"]
        return make(*args, **kwargs)

    replace(conninfo, "make_conninfo", make_conninfo)


def watch_requests(owner, name, describe):
    """After each call of the method, `describe` gets its arguments, and returns the arguments for `report_request`."""
    original = getattr(owner, name)

    def watched(self, *args, **kwargs):
        result = original(self, *args, **kwargs)
        try:
            report_request(*describe(self, *args, **kwargs))
        except Exception:
            # Other versions of the library may have different attributes.
            pass
        return result

    replace(owner, name, watched)


def hook_http_client(client):
    """Hooks http.client, which urllib, requests and boto3 use to send their requests."""

    def describe(self, method, url, *_, **__):
        host, port = (self._tunnel_host, self._tunnel_port) if self._tunnel_host else (self.host, self.port)
        return method, "https" if self.default_port == 443 else "http", host, port, url

    watch_requests(client.HTTPConnection, "putrequest", describe)


def hook_httpcore(httpcore):
    """Hooks httpcore, which httpx and the official SDKs use to send their requests."""

    def describe(self, *_, **__):
        return self.method, self.url.scheme, self.url.host, self.url.port, self.url.target

    watch_requests(httpcore.Request, "__init__", describe)


def hook_aiohttp_requests(module):
    def describe(self, *_, **__):
        return self.method, self.url.scheme, self.url.raw_host, self.url.port, self.url.raw_path

    watch_requests(module.ClientRequest, "__init__", describe)


def hook_litellm(_):
    """Unsets the Gemini base URL, which breaks context caching and uploads in LiteLLM. The calls are still captured."""
    if os.environ.get("GEMINI_API_BASE") == os.environ["FLYBALL_URL"] + "/gemini/v1beta" and setting("isGeminiUsual"):
        del os.environ["GEMINI_API_BASE"]


def hide_variables():
    """Removes variables from os.environ, and returns them. Children that start without this hook still inherit them."""
    fields = os.fsdecode(read_file("hidden-variables")).split("\0")
    hidden = {name: value for name, value in zip(fields[::2], fields[1::2]) if os.environ.get(name) == value}
    for name, value in hidden.items():
        del os.environ[name]
        os.putenv(name, value)
    return hidden


HIDDEN = hide_variables()

# Matches a command line that only starts the interpreter of a hook variable, directly or with `sh -c`.
INTERPRETER = r"(?:[^\0]*/)?{0}(?:\0|$)|[^\0]*sh\0-c\0(?:\S*/)?{0} [^;&|\n]*$"
INTERPRETERS = {"NODE_OPTIONS": INTERPRETER.format("node(?:js)?"), "PYTHONPATH": INTERPRETER.format(r"python[\d.]*")}


def lost_hooks(env, line):
    """Returns the hook variables that a child has lost. An unset one is restored only for its interpreter."""
    import re

    lost = {}
    for name, hook in setting("children")["hooks"].items():
        own, is_node = env.get(name, ""), name == "NODE_OPTIONS"
        # Node would exit, because its permission model forbids reading the hook.
        if hook in own or (is_node and re.search(r"--(?:experimental-)?permission\b", line + own)):
            continue
        if own:
            lost[name] = hook + (" " if is_node else os.pathsep) + own
        elif re.match(INTERPRETERS[name], line):
            lost[name] = hook
    return lost


def child_variables(env, line):
    """Returns the variables to add to a child's environment. preload.cjs follows the same rules."""
    children = setting("children")
    if not children:
        return {}
    hooks = children["hooks"]
    if any("flyball-capture-" in env.get(name, "") and hook not in env[name] for name, hook in hooks.items()):
        return {}  # The child belongs to a nested run.
    added = lost_hooks(env, line)
    if env.get("SSL_CERT_FILE") != children["bundle"]:
        return added
    if "NODE_OPTIONS" in children["hiddenInPython"] and not env.get("NODE_OPTIONS") and "NODE_OPTIONS" not in added:
        added["NODE_USE_ENV_PROXY"] = "1"
    taken = {name.upper().replace("ALL_PROXY", "HTTPS_PROXY") for name in env} | set(hooks)
    added.update((name, value) for name, value in HIDDEN.items() if name.upper() not in taken)
    return added


def child_environment(given, words):
    """Returns the environment for a child. None stands for this process's own, both in `given` and in the result."""
    try:
        env = {os.fsdecode(name): os.fsdecode(value) for name, value in (os.environ if given is None else given).items()}
        added = child_variables(env, "\0".join(map(os.fsdecode, words)))
        # A launcher, such as opentelemetry-instrument, prepends its own sitecustomize. Keep ours first.
        paths = env.get("PYTHONPATH", "").split(os.pathsep)
        if FOLDER in paths[1:]:
            added["PYTHONPATH"] = os.pathsep.join([FOLDER] + [path for path in paths if path != FOLDER])
        return given if added == (HIDDEN if given is None else {}) else dict(env, **added)
    except Exception:
        # Let the real function report invalid arguments.
        return given


def hook_os(os):
    execv, execve, system = os.execv, os.execve, os.system

    def hooked_execv(path, argv):
        env = child_environment(None, argv)
        return execv(path, argv) if env is None else execve(path, argv, env)

    def hooked_execve(path, argv, env):
        return execve(path, argv, child_environment(env, argv))

    def hooked_system(command):
        env = child_environment(None, ["sh", "-c", command])
        if env is None or os.name != "posix":
            return system(command)
        from shlex import quote

        steps = ["unset %s; " % name for name in HIDDEN if name not in env]
        steps += ["export %s=%s; " % (name, quote(env[name])) for name in env if env[name] != os.environ.get(name)]
        return system("".join(steps) + os.fsdecode(command))

    replace(os, "execv", hooked_execv)
    replace(os, "execve", hooked_execve)
    replace(os, "system", hooked_system)


def hook_subprocess(subprocess):
    """Hooks Popen, which asyncio also uses."""
    execute = subprocess.Popen._execute_child

    def execute_child(self, args, executable, preexec_fn, close_fds, pass_fds, cwd, env, *others, **options):
        words = args if isinstance(args, (list, tuple)) else ["sh", "-c", args]
        # Without close_fds, Popen may use posix_spawn, and pass it os.environ, which lacks the hidden variables.
        env = child_environment(os.environ if env is None and HIDDEN and not close_fds else env, words)
        return execute(self, args, executable, preexec_fn, close_fds, pass_fds, cwd, env, *others, **options)

    replace(subprocess.Popen, "_execute_child", execute_child)


HOOKS = {
    "os": hook_os,
    "subprocess": hook_subprocess,
    "socket": hook_socket,
    "ssl": hook_ssl,
    "gevent.socket": hook_socket,
    "gevent.ssl": hook_ssl,
    "eventlet.support.greendns": hook_resolver,
    "eventlet.green.ssl": hook_ssl,
    "OpenSSL.SSL": hook_pyopenssl,
    "uvloop": hook_uvloop,
    "aiohttp.resolver": hook_aiohttp,
    "aiohttp.client_reqrep": hook_aiohttp_requests,
    "http.client": hook_http_client,
    "httpcore": hook_httpcore,
    "httpcore2": hook_httpcore,
    "psycopg.conninfo": hook_psycopg,
    "litellm": hook_litellm,
}


def hook(module):
    try:
        HOOKS[module.__name__](module)
    except Exception:
        # An unrelated module with the same name, or an incompatible version. Continue without this hook.
        pass


class Finder:
    """Hooks a module when it is imported, so that programs that do not use the network have no overhead."""

    # Guards against recursion: the finders of tracing tools delegate to all other finders, including this one.
    searching = set()

    @staticmethod
    def find_spec(name, path=None, target=None):
        if name not in HOOKS or name in Finder.searching:
            return None
        Finder.searching.add(name)
        try:
            finders = (each for each in sys.meta_path if hasattr(each, "find_spec"))
            spec = next(filter(None, (each.find_spec(name, path, target) for each in finders)), None)
        finally:
            Finder.searching.discard(name)
        if spec and hasattr(spec.loader, "exec_module"):
            hook_after_loading(spec.loader, name)
        return spec


def hook_after_loading(loader, name):
    """Hooks the module once it is loaded. Checks the name, because a loader such as zipimport serves many modules."""
    run = loader.exec_module

    def exec_module(module):
        run(module)
        if module.__name__ == name:
            hook(module)

    loader.exec_module = exec_module


started = {FOLDER}


def run_next_sitecustomize():
    """Runs the next sitecustomize that has not run yet, and leaves that one for `import sitecustomize`."""
    from importlib.machinery import PathFinder

    # Any sitecustomize earlier on the path has already run, and chained to ours.
    later = sys.path[sys.path.index(FOLDER) + 1 :] if FOLDER in sys.path else sys.path
    spec = PathFinder.find_spec("sitecustomize", [path for path in later if path not in started])
    if spec and spec.origin:
        from importlib.util import module_from_spec

        started.add(os.path.dirname(spec.origin))
        module = sys.modules["sitecustomize"] = module_from_spec(spec)
        # That one may chain to the next in turn, and must not find ours: New Relic's cannot load any on Python 3.15.
        places = [at for at, path in enumerate(sys.path) if path == FOLDER]
        sys.path[:] = [path for path in sys.path if path != FOLDER]
        try:
            spec.loader.exec_module(module)
        finally:
            for at in places:
                sys.path.insert(at, FOLDER)


for loaded in set(HOOKS) & set(sys.modules):
    hook(sys.modules[loaded])
sys.meta_path.insert(0, Finder)
