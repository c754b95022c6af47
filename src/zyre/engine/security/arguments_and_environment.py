"""Reads the security settings of a node from its arguments, else from environment variables, else from the directory
of ``zyre private``.

Nodes without security import only this small module, and not the other security modules.
"""

from __future__ import annotations

import io
import logging
import os
import re
from functools import cache, partial
from typing import TYPE_CHECKING, Literal

from zyre.endpoint import Endpoint
from zyre.errors import InvalidConfig, InvalidEndpoint, InvalidKey, InvalidType
from zyre.security.keys import decode_key
from zyre.support.disk.textfiles import decode_text, not_utf8, read_bytes, user_path
from zyre.support.environment import from_environment, misspelt_variables
from zyre.support.system.users import user_home

if TYPE_CHECKING:
    from zyre.core.profile import NodeProfile
    from zyre.engine.security.curve_protection import Protection

__all__ = [
    "MEMBERSHIP_VARIABLE",
    "PRIVATE_DIRECTORY",
    "SECRET_FILE_VARIABLE",
    "SECRET_VARIABLE",
    "SECURITY_VARIABLES",
    "SecretFile",
    "check_key",
    "is_private_by_pairing",
    "is_private_ignored",
    "is_secured_by_default",
    "private_directory",
    "private_membership",
    "protect_if_asked",
    "secret_of_environment",
    "target_of",
    "chosen_secret",
]

#: Environment variables with the shared secret, and with the path of a file that contains it. They apply only to nodes
#: without security arguments.
SECRET_VARIABLE = "ZYRE_SECRET"
SECRET_FILE_VARIABLE = "ZYRE_SECRET_FILE"
#: Environment variable with the directory that makes this machine a member of a cluster. It applies only to nodes
#: without security arguments.
MEMBERSHIP_VARIABLE = "ZYRE_MEMBERSHIP"
#: The directory in which ``zyre private`` keeps this computer's membership. Nodes use it if they have neither security
#: arguments nor security variables.
PRIVATE_DIRECTORY = "~/.zyre-private"
SECURITY_VARIABLES = {
    SECRET_VARIABLE: "the secret",
    SECRET_FILE_VARIABLE: "the path of a file with the secret",
    MEMBERSHIP_VARIABLE: "the directory of the membership",
}
_ASSIGNMENT = r"(export\s+)?ZYRE_SECRET\s*="


_log = logging.getLogger("zyre")


def chosen_secret[T](secret: T, is_open: object, *, is_secured: bool) -> T | Literal[False, ""]:
    """Return the argument ``secret`` of ``Node``, or False if the whole node is to be open. ``is_secured`` tells
    whether another argument secures the node. Raises InvalidType and InvalidConfig.

    ZYRE_OPEN opens only a node that nothing else secures, so a forgotten variable cannot turn off a secret or ``zyre
    private``.
    """
    if not isinstance(is_open, bool | None):
        raise InvalidType(f"open is {is_open!r}; it must be True or False")
    if is_open and (secret or is_secured):
        raise InvalidConfig("open=True admits every computer, so it cannot go with a secret, certificate or membership")
    if is_open is False and secret is False:
        return ""
    is_asked = is_open is None and from_environment("ZYRE_OPEN").lower() in ("1", "yes", "on", "true")
    if is_asked and not (secret or is_secured or is_secured_by_default() or is_private_by_pairing()):
        return False
    return False if is_open else secret


def is_private_by_pairing() -> bool:
    """Whether ``zyre private on`` keeps the nodes of this process away from strangers."""
    from zyre.engine.pairing.folder import PRIVATE, folder_of_user  # ``import zyre`` does not need it

    folder = folder_of_user()
    return not is_private_ignored() and folder is not None and os.path.lexists(folder.path_of(PRIVATE))


def protect_if_asked(
    profile: NodeProfile, certificate: object, access: object, secret: object, membership: object
) -> Protection | None:
    """Create the security of a node, if its arguments or the environment ask for it; otherwise return None. Raises
    InvalidConfig, InvalidKey, OSError.
    """
    secret = "" if secret is False else secret
    if certificate is None and access is None and membership is None:
        if secret is None:
            secret, membership = secret_of_environment(), from_environment(MEMBERSHIP_VARIABLE) or None
            if secret is None and membership is None:
                membership = private_membership()
        if secret in (None, "") and membership is None:
            return None
    from zyre.engine.security.factory import protect

    return protect(profile, certificate, access, secret, membership)


def private_membership() -> str | None:
    """Return the membership of ``zyre private``, or None if it is missing or ``ZYRE_PRIVATE`` is off.

    Its content is deliberately not checked here. If the content is damaged, the node must fail to start, and not run
    without security.
    """
    return None if is_private_ignored() or not os.path.lexists(directory := private_directory()) else directory


def private_directory() -> str:
    """The place for the membership of ``zyre private``. Under ``sudo``, it is the calling user's, unless root has a
    membership of its own."""
    own, home = os.path.normpath(os.path.expanduser(PRIVATE_DIRECTORY)), user_home()
    return own if home is None or os.path.lexists(own) else os.path.join(home, os.path.basename(own))


def is_private_ignored() -> bool:
    """Whether the variable ``ZYRE_PRIVATE`` tells nodes to ignore ``zyre private``."""
    return from_environment("ZYRE_PRIVATE").lower() in ("0", "no", "off", "false")


def is_secured_by_default() -> bool:
    """Whether the environment or a membership of ``zyre private`` asks for security. If so, a node without security
    arguments either is secured or fails to start.
    """
    return any(name in os.environ for name in SECURITY_VARIABLES) or private_membership() is not None


class SecretFile:
    """A file with one secret in each line. The node uses the first secret to send, and accepts all of them. Raises
    InvalidConfig if the file cannot be read, or is damaged.
    """

    def __init__(self, path: str, variable: str = SECRET_FILE_VARIABLE) -> None:
        from zyre.support.folders.changes import file_state  # only here, because most nodes have no secret

        self._variable = variable
        self._path = os.path.abspath(user_path(path))
        self._read_state = partial(file_state, self._path)
        self._state = self._read_state()
        self.secrets: tuple[str, ...] = ()
        self.secrets = self._read()

    def __repr__(self) -> str:
        return f"<SecretFile {self._path!r}>"

    def changed(self) -> tuple[str, ...]:
        """Return the secrets in the file if they have changed, otherwise nothing. Also returns nothing if there is no
        file now, for example because an editor replaces it. Raises InvalidConfig if the file is invalid or cannot be
        read.
        """
        state = self._read_state()
        if state in (self._state, ()):
            return ()
        before, self.secrets = self.secrets, self._read()
        self._state = state
        return self.secrets if self.secrets != before else ()

    def damaged(self, why: str) -> InvalidConfig:
        """Return the error for damage to this file."""
        from zyre.support.disk.damage import DamagedSettings

        remedy = "Copy it from another computer of the cluster, or give all a new one: 'zyre keys secret' makes one"
        return DamagedSettings(self._path, why, "its secrets are not used", remedy)

    def _read(self) -> tuple[str, ...]:
        from zyre.support.disk.plain_files import not_plain

        try:
            data = read_bytes(self._path) if os.path.isfile(self._path) else _read_pipe(self._path)
        except OSError as error:
            raise InvalidConfig(f"{self._variable} names {self._path!r}, which cannot be read: {error}") from None
        if why := not_plain(data):
            raise InvalidConfig(f"{self._variable} names {self._path!r}, which cannot be used: {why}")
        self._check(decode_text(data, lenient=True))
        try:
            return self._secrets_in(list(io.StringIO(decode_text(data), newline=None)))
        except UnicodeDecodeError as error:
            number, what = not_utf8(error)
        raise self.damaged(f"its line {number} {what}")

    def _check(self, text: str) -> None:
        """Raise InvalidConfig if the text of the file is damaged.

        A secret that a person has chosen has no checksum. But when a running node reloads the file, it can still detect
        truncation: the last line is then only the beginning of a secret that the node already has.
        """
        from zyre.engine.security.secret_text import damage_in, may_be_cut

        if why := damage_in(text):
            raise self.damaged(why)
        last = text.rpartition("\n")[2].strip()
        if last and last not in self.secrets and any(secret.startswith(last) for secret in self.secrets):
            raise self.damaged("its last secret is cut off")
        if may_be_cut(text):
            _log.warning(
                "the last secret in %s may be cut off: compare it with that of another computer. If it is right, end "
                "its line with a line break",
                self._path,
            )

    def _secrets_in(self, lines: list[str]) -> tuple[str, ...]:
        """Find the secrets in the lines of a file. Lines that begin with ``#`` are comments.

        If a title or a remark were taken for a secret, an attacker could guess it. So lines that look like one raise
        InvalidConfig.
        """
        from zyre.engine.security.secret_text import SECRET_FOLLOWS, are_passphrases, is_declared, other_than_secret
        from zyre.support.disk.plain_files import visible

        written = [(number, line.strip()) for number, line in enumerate(lines, 1) if visible(line)]
        secrets = [(number, line) for number, line in written if not visible(line).startswith("#")]
        if not secrets and len(written) == 1 and written[0][1][1:2].strip():
            secrets = written  # a single line such as "#1-secret" is the secret, and not a comment
        for number, line in () if are_passphrases(visible(line) for _, line in secrets) else secrets:
            # If a label such as "Secret:" is followed by "#1-secret", that second line is probably the secret. The
            # label must then not be accepted as the only secret in the file.
            is_alone = len(secrets) == 1 and not (line.endswith(":") and number < written[-1][0])
            what = other_than_secret(visible(line), is_alone=is_alone)
            if what and line not in self.secrets and not is_declared(lines, number):
                otherwise = "" if line.endswith(":") else f". If it is one, put the line {SECRET_FOLLOWS!r} above it"
                raise InvalidConfig(
                    f"{self._variable} names {self._path!r}, whose line {number} {what}, not a secret; begin the line "
                    f"with '#'{otherwise}"
                )
        if not secrets:
            raise InvalidConfig(
                f"{self._variable} names {self._path!r}, which contains no secret; 'zyre keys secret' makes one"
            )
        for number, line in secrets:
            _warn_of_quotes(line, f"line {number} of {self._path}")
        return tuple(line for _, line in secrets)


@cache
def _read_pipe(path: str) -> bytes:
    """Read a pipe, such as that of ``ZYRE_SECRET_FILE=<(pass show zyre)``. Its content can be read only once."""
    return read_bytes(path)


@cache
def _warn_of_quotes(secret: str, place: str) -> None:
    """Log a warning, once per process, if a secret contains the syntax of a .env file, such as quotes.

    A shell removes the quotes, but ``docker run --env-file`` doesn't. We can't strip them here, because the other nodes
    may have the quotes in their secret, too.
    """
    text = secret.strip()
    if re.match(_ASSIGNMENT, text):
        found = "begins with 'ZYRE_SECRET=', which is taken as a part of the secret"
    elif len(text) > 1 and text[0] == text[-1] and text[0] in "\"'":
        found = "is in quotes, which are taken as a part of the secret"
    elif re.search(r"\s(#|//)\s*\w", text):
        found = "seems to end with a remark, which is taken as a part of the secret"
    else:
        return
    _log.warning("the secret in %s %s; remove this if other nodes do not find this node", place, found)


def secret_of_environment() -> str | SecretFile | None:
    """Return the secret in ZYRE_SECRET, or the file that ZYRE_SECRET_FILE names, or None if neither is set. Raises
    InvalidConfig if the file cannot be read, or if a mistake in the variables would leave the node without security.
    """
    secret = os.environ.get(SECRET_VARIABLE, "")
    if secret.strip():
        _warn_of_quotes(secret, SECRET_VARIABLE)
        return secret
    if path := from_environment(SECRET_FILE_VARIABLE):
        return SecretFile(path)
    if not from_environment(MEMBERSHIP_VARIABLE):
        _refuse_mistakes()
    return None


def _refuse_mistakes() -> None:
    """Raise InvalidConfig if a security variable is empty or misspelt. Otherwise, the node would run without security,
    and without a warning.
    """
    for name, content in SECURITY_VARIABLES.items():
        if name in os.environ:
            raise InvalidConfig(
                f"{name} is set, but empty. Set it to {content}, or remove the variable for a node without security"
            )
    for name, right in misspelt_variables().items():
        if right in SECURITY_VARIABLES:
            raise InvalidConfig(
                f"the environment variable {name} has no effect; did you mean {right}? Remove it for a node without "
                "security"
            )


def check_key(protection: Protection | None, endpoint: Endpoint) -> None:
    """Check whether a connection to ``endpoint`` is possible with the security settings of this node. Raises InvalidKey
    if the connection can never succeed.
    """
    if endpoint.key and not (endpoint.is_paired_port and protection is None):
        decode_key(endpoint.key)
        if protection is None:
            raise InvalidKey("public key", "needs a node with encryption: create it with Node(certificate=...)")
    elif protection is not None and protection.needs_keys:
        raise InvalidKey("public key", f"of the node at {endpoint} must be known: connect(endpoint, public_key=...)")


def target_of(endpoint: str, public_key: str | None, protection: Protection | None) -> Endpoint:
    """Check the arguments of ``connect``, and return the endpoint with its public key. Raises InvalidEndpoint,
    InvalidKey.
    """
    target = Endpoint.parse(endpoint)
    if public_key is not None:
        decode_key(public_key)
        target = target.with_key(public_key)
    check_key(protection, target)
    if not target.is_reachable:
        raise InvalidEndpoint(endpoint, "is a wildcard, which works for bind only: give the address of a node")
    return target
