"""A service that opens another port long before its own, and quotes the secrets of its first response in later ones."""

import os
import socket
import time
from http.server import BaseHTTPRequestHandler, HTTPServer


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        is_login = self.path == "/login"
        self.send_response(200 if is_login else 403)
        if is_login:
            self.send_header("X-Auth-Token", "Wk3v8Tp5Hs")
        self.end_headers()
        self.wfile.write(b'{"api_key": "Zq7x9Lm2Rb"}' if is_login else b"neither Zq7x9Lm2Rb nor Wk3v8Tp5Hs")


with socket.create_server(("127.0.0.1", 0)):
    time.sleep(4)
    HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
