"""An OIDC issuer of the tests' own: it signs ID tokens with openssl, and as a program serves its keys.

    issuer.py DIRECTORY ADDRESS PORT     prints a line when it listens
"""
import base64
import functools
import http.server
import json
import pathlib
import socketserver
import ssl
import subprocess
import sys
import time


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def openssl(*args: object, stdin: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *map(str, args)], input=stdin, capture_output=True, check=True).stdout


class Issuer:
    """One RSA key signs its tokens and its TLS certificate, which is valid for `address`."""

    def __init__(self, directory: pathlib.Path, address: str, port: int = 8443) -> None:
        self.url = f"https://{address}:{port}"
        self.key, self.ca, self.keys = directory / "key.pem", directory / "ca.pem", directory / "www/keys"
        self.command = ("/usr/bin/python3", __file__, directory, address, port)
        (directory / "www/.well-known").mkdir(parents=True)
        openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", self.key, "-out", self.ca,
                "-subj", "/CN=issuer", "-addext", f"subjectAltName=IP:{address}")
        modulus = bytes.fromhex(openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().split("=")[1])
        self.keys.write_text(json.dumps({"keys": [
            {"kty": "RSA", "use": "sig", "alg": "RS256", "kid": "one", "n": base64url(modulus), "e": "AQAB"}]}))
        (directory / "www/.well-known/openid-configuration").write_text(
            json.dumps({"issuer": self.url, "jwks_uri": f"{self.url}/keys"}))

    def token(self, **claims: object) -> str:
        now = int(time.time())
        header = {"alg": "RS256", "kid": "one", "typ": "JWT"}
        parts = (header, {"iss": self.url, "iat": now, "exp": now + 3600, **claims})
        signed = ".".join(base64url(json.dumps(part).encode()) for part in parts)
        return f"{signed}.{base64url(openssl('dgst', '-sha256', '-sign', self.key, stdin=signed.encode()))}"


def serve(directory: str, address: str, port: str) -> None:
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=f"{directory}/www")
    server = socketserver.TCPServer((address, int(port)), handler)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{directory}/ca.pem", f"{directory}/key.pem")
    server.socket = context.wrap_socket(server.socket, server_side=True)
    print("listening", flush=True)
    server.serve_forever()


if __name__ == "__main__":
    serve(*sys.argv[1:])
