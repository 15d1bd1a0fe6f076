# SPDX-License-Identifier: Apache-2.0
"""The life of a connector's process: its arguments, its handshake and its end."""

import base64
import contextlib
import datetime
import faulthandler
import hashlib
import json
import logging
import os
import signal
import socket
import sys
import tempfile
import threading
from pathlib import Path
from typing import NoReturn

import grpc
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from . import _logs
from ._connector import PROTOCOL_VERSION, Connector, descriptor_of
from ._service import Service
from ._wire import Connection

_COOKIE = "2f3c8f0e-connector"
_DATA_FD = 3
_GUARD_FD = 4  # a pipe that closes when the host is gone


def serve(connector: Connector) -> NoReturn:
    """Runs the connector process.

    The host starts the program without arguments. With --descriptor, it prints its descriptor. With --attach DIRECTORY,
    it waits for a host that has this connector directory, and serves in place of the installed build. The host then
    waits for each call without a timeout, so `breakpoint()` can stop it.
    """
    match sys.argv[1:]:
        case ["--descriptor"]:
            sha256 = hashlib.sha256(Path(sys.argv[0]).read_bytes()).hexdigest()
            print(json.dumps(descriptor_of(connector, sha256), indent=2))
            sys.exit()
        case ["--attach", directory]:
            _serve_attached(connector, Path(directory))
        case [] if os.environ.get("NERVIX_CONNECTOR") == _COOKIE:
            _serve_host(connector)
        case _:
            sys.exit(
                f'this is the Nervix connector "{connector.kind}"; it is started by nervixd. --descriptor prints its '
                "descriptor, and --attach DIRECTORY serves a node from a debugger."
            )


def _serve_host(connector: Connector) -> NoReturn:
    """Serves the host that has started this process."""
    # Standard output is reserved for the handshake, and children must not keep the host's files open.
    handshake = os.dup(1)
    os.dup2(2, 1)
    sys.stdout = sys.stderr
    os.set_inheritable(_DATA_FD, False)
    os.set_inheritable(_GUARD_FD, False)
    if shared := os.environ.pop("NERVIX_SHARED_FD", ""):
        os.close(int(shared))

    _logs.log_to_host()
    faulthandler.register(signal.SIGQUIT, chain=True)  # the host asks for the stacks before it kills
    threading.Thread(target=_watch_guard, name="guard", daemon=True).start()

    data = socket.socket(fileno=_DATA_FD)
    data.setblocking(True)
    service = Service(connector, Connection(data), _logs.apply_host_level)
    path = os.path.join(os.environ["PLUGIN_UNIX_SOCKET_DIR"], "grpc")
    credentials, certificate = _mutual_tls(os.environ["PLUGIN_CLIENT_CERT"].encode())
    server = service.grpc_server()
    server.add_secure_port(f"unix:{path}", credentials)
    server.start()
    os.write(handshake, _handshake_line(path, certificate))
    service.dispatch_frames()
    if service.stopped:
        os._exit(0)  # a hung reader must not delay the exit
    _kill_group()


def _watch_guard() -> NoReturn:
    os.read(_GUARD_FD, 1)
    _kill_group()


def _kill_group() -> NoReturn:
    """Ends this process and its children. Nothing is flushed, because a connector must not outlive its host."""
    if os.getpgrp() == os.getpid():
        os.killpg(0, signal.SIGKILL)
    os._exit(1)


def _handshake_line(path: str, certificate: bytes) -> bytes:
    encoded = base64.b64encode(certificate).rstrip(b"=")
    return b"1|%d|unix|%b|grpc|%b\n" % (PROTOCOL_VERSION, os.fsencode(path), encoded)


def _mutual_tls(host_certificate: bytes) -> tuple[grpc.ServerCredentials, bytes]:
    """Returns credentials that trust only the host, and their new certificate in DER."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "localhost")])
    certificate = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        # The key ends with the process, so validity need not depend on the clock.
        .not_valid_before(datetime.datetime(1970, 1, 1))
        .not_valid_after(datetime.datetime(9999, 12, 31))
        .add_extension(x509.SubjectAlternativeName([x509.DNSName("localhost")]), critical=False)
        .sign(key, hashes.SHA256())
    )
    pem = serialization.Encoding.PEM
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    credentials = grpc.ssl_server_credentials(
        [(private, certificate.public_bytes(pem))], root_certificates=host_certificate, require_client_auth=True
    )
    return credentials, certificate.public_bytes(serialization.Encoding.DER)


def _serve_attached(connector: Connector, directory: Path) -> NoReturn:
    """Serves one host after another that uses a connector directory."""
    logging.basicConfig(level=logging.DEBUG)
    while True:
        # The control service needs no TLS, because only this user can enter the directory of its socket.
        with _accept_host(directory / f"{connector.kind}.sock") as data, tempfile.TemporaryDirectory() as private:
            service = Service(connector, Connection(data), lambda _: None)
            path = os.path.join(private, "grpc")
            server = service.grpc_server()
            server.add_insecure_port(f"unix:{path}")
            server.start()
            try:
                with contextlib.suppress(ConnectionError):
                    data.sendall(_handshake_line(path, b""))
                service.dispatch_frames()
                service.close_channels(None)
            finally:
                server.stop(None).wait()


def _accept_host(path: Path) -> socket.socket:
    """Returns the first connection to a new socket at `path`, and removes the socket."""
    if path.is_socket():
        path.unlink()  # left by an interrupted run
    with socket.socket(socket.AF_UNIX) as listener:
        try:
            listener.bind(os.fspath(path))
        except OSError as error:
            sys.exit(f"--attach: {path}: {error}; give a short path to the directory of the node's --connectors")
        try:
            listener.listen()
            logging.getLogger(__package__).info("waiting for a node to start the connector, on %s", path)
            return listener.accept()[0]
        finally:
            path.unlink(missing_ok=True)
