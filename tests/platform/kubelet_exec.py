"""The node's end of `kubectl exec`: the API server passes kubectl's WebSocket on to this server.

The first byte of a message names its stream. Unlike a kubelet, this server reads all input before it runs the
command, and sends the output afterwards.
"""

import base64
import hashlib
import json
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

from control_plane import FOLDER

PROTOCOL = "v5.channel.k8s.io"
WEBSOCKET_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
STDIN, STDOUT, STDERR, STATUS, END_OF_STREAM = 0, 1, 2, 3, 255
FINAL, BINARY, CLOSE, PING, PONG = 0x80, 2, 8, 9, 10
CHUNK_BYTES = 32 << 10


def status_of(code):
    if code == 0:
        return {"status": "Success"}
    causes = [{"reason": "ExitCode", "message": str(code)}]
    return {"status": "Failure", "reason": "NonZeroExitCode", "details": {"causes": causes}}


class Exec(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def send_frame(self, opcode, payload):
        size = len(payload)
        length = bytes([size]) if size < 126 else bytes([126]) + size.to_bytes(2, "big")
        self.wfile.write(bytes([FINAL | opcode]) + length + payload)

    def read_frame(self):
        first, second = self.rfile.read(2)
        size = second & 0x7F
        if size >= 126:
            size = int.from_bytes(self.rfile.read(2 if size == 126 else 8), "big")
        mask = self.rfile.read(4)
        return first, bytes(byte ^ mask[i % 4] for i, byte in enumerate(self.rfile.read(size)))

    def read_input(self):
        received, message = bytearray(), b""
        while True:
            first, payload = self.read_frame()
            if first == FINAL | PING:
                self.send_frame(PONG, payload)
                continue
            message += payload
            if not first & FINAL:
                continue
            if message == bytes([END_OF_STREAM, STDIN]):
                return bytes(received)
            assert message[0] == STDIN, message
            received += message[1:]
            message = b""

    def send_stream(self, stream, data):
        for at in range(0, len(data), CHUNK_BYTES):
            self.send_frame(BINARY, bytes([stream]) + data[at : at + CHUNK_BYTES])

    def accept_websocket(self):
        assert PROTOCOL in self.headers["Sec-WebSocket-Protocol"]
        digest = hashlib.sha1((self.headers["Sec-WebSocket-Key"] + WEBSOCKET_GUID).encode())
        self.send_response(101)
        self.send_header("Upgrade", "websocket")
        self.send_header("Connection", "Upgrade")
        self.send_header("Sec-WebSocket-Accept", base64.b64encode(digest.digest()).decode())
        self.send_header("Sec-WebSocket-Protocol", PROTOCOL)
        self.end_headers()
        self.close_connection = True

    def do_GET(self):
        url = urlsplit(self.path)
        _, _, _namespace, pod, _container = url.path.split("/")
        query = parse_qs(url.query)
        self.accept_websocket()
        stdin = self.read_input() if "input" in query else b""
        result = self.server.run(pod, query["command"], stdin)
        self.send_stream(STDOUT, result.stdout)
        self.send_stream(STDERR, result.stderr)
        self.send_stream(STATUS, json.dumps(status_of(result.returncode)).encode())
        self.send_frame(CLOSE, (1000).to_bytes(2, "big"))
        self.rfile.read()  # closing with unread input would reset the connection


def serve_exec(run):
    """Returns the port. `run(pod, words, stdin)` returns a CompletedProcess."""
    server = ThreadingHTTPServer(("127.0.0.1", 0), Exec)
    server.run = run
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(FOLDER / "apiserver.crt", FOLDER / "apiserver.key")
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_port
