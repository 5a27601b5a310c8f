"""Serves the working directory on loopback for remote_test.c, and prints its port.

/smart/ is git's smart protocol, /private/ needs the login user:secret, /moved/ redirects.
It is also a proxy for origin.invalid, which has the same files.
It ends when its standard input does.
"""
import base64
import http.server
import os
import subprocess
import sys
import threading

LOGIN = "Basic " + base64.b64encode(b"user:secret").decode()


class Handler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, format: str, *args: object) -> None:
        pass

    def do_GET(self) -> None:
        self.path = self.path.removeprefix("http://origin.invalid")
        if self.path.startswith("/private/"):
            if self.headers["Authorization"] != LOGIN:
                self.send_error(401)
                return
            self.path = self.path.removeprefix("/private")
        if self.path.startswith("/moved/"):
            self.send_response(302)
            self.send_header("Location", self.path.removeprefix("/moved"))
            self.end_headers()
            self.wfile.write(b"moved")
        elif self.path.startswith("/smart/"):
            self.run_git()
        else:
            super().do_GET()

    def do_POST(self) -> None:
        self.do_GET()

    def run_git(self) -> None:
        path, _, query = self.path.removeprefix("/smart").partition("?")
        env = {"PATH": os.environ["PATH"], "GIT_PROJECT_ROOT": os.getcwd(), "GIT_HTTP_EXPORT_ALL": "1",
               "PATH_INFO": path, "QUERY_STRING": query, "REQUEST_METHOD": self.command,
               "CONTENT_TYPE": self.headers.get("Content-Type", ""),
               "GIT_PROTOCOL": self.headers.get("Git-Protocol", "")}
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        answer = subprocess.run(["git", "http-backend"], input=body, env=env, capture_output=True, check=False)
        self.wfile.write(b"HTTP/1.0 200 OK\r\n" + answer.stdout)


server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
threading.Thread(target=server.serve_forever, daemon=True).start()
print(server.server_port, flush=True)
sys.stdin.read()
