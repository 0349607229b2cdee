"""bucket_proxy.py HOST PORT SERVER_PORT RULES [PEM]: forwards S3 requests, and disturbs some of them.

With PEM, a file that holds a key and its certificate chain, it accepts TLS.

Each line of the file RULES is "METHOD TEXT ACTION".  It applies to the requests with that method
("*": any; "NEW": any on a connection that was opened under such a rule) whose target, body
or Content-MD5 contains TEXT.  Actions:

  stall    send no reply for as long as the rule is there
  hold     the same, but forward the request first
  drop     close the connection
  expire   add the header of a lifecycle rule to the reply
  large    answer 500 if the reply has more than one byte
  lossy    close the connection if the request or the reply has a body above 4 KiB
  NUMBER   answer with that status
  CODE     answer 403 with that error code, such as AccessDenied; 404 with NoSuchKey
"""
import http.client
import http.server
import ssl
import sys
import time

HOST, PORT, SERVER_PORT, RULES = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), sys.argv[4]


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def setup(self) -> None:
        super().setup()
        with open(RULES, encoding="ascii") as rules:
            self.wildcards = ("*", "NEW") if "NEW" in rules.read().split() else ("*",)

    def action(self, body: bytes) -> str:
        head = f"{self.path} {self.headers.get('Content-MD5', '')}"
        with open(RULES, encoding="ascii") as rules:
            for method, text, action in map(str.split, rules):
                if method in (*self.wildcards, self.command) and (text in head or text.encode() in body):
                    return action
        return ""

    def reply(self, status: int, headers: list[tuple[str, str]], data: bytes) -> None:
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        while (action := self.action(body)) == "stall":
            time.sleep(0.1)
        if action == "drop" or (action == "lossy" and len(body) > 4096):
            self.close_connection = True
        elif action.isdigit():
            self.reply(int(action), [], b"")
        elif action not in ("", "hold", "expire", "large", "lossy"):
            self.reply(404 if action == "NoSuchKey" else 403, [], f"<Error><Code>{action}</Code></Error>".encode())
        else:
            server = http.client.HTTPConnection(HOST, SERVER_PORT)
            headers = {k: v for k, v in self.headers.items() if k.lower() != "expect"}
            server.request(self.command, self.path, body or None, headers)
            response = server.getresponse()
            while self.action(body) == "hold":
                time.sleep(0.1)
            expiry = [("x-amz-expiration", 'expiry-date="Fri, 01 Jan 2100 00:00:00 GMT", rule-id="r"')]
            data = response.read()
            if action == "large" and len(data) > 1:
                self.reply(500, [], b"")
            elif action == "lossy" and len(data) > 4096:
                self.close_connection = True
            else:
                self.reply(response.status, response.getheaders() + expiry * (action == "expire"), data)
            server.close()

    do_GET = do_HEAD = do_PUT = do_DELETE = forward


http.server.ThreadingHTTPServer.request_queue_size = 64
proxy = http.server.ThreadingHTTPServer((HOST, PORT), Handler)
if sys.argv[5:]:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(sys.argv[5])
    proxy.socket = tls.wrap_socket(proxy.socket, server_side=True)
proxy.serve_forever()
