"""ffmpeg logs in at a network camera, and has no password in its arguments."""

import base64
import queue
import socket
import socketserver
import subprocess
import threading
from contextlib import closing, contextmanager, suppress

import psutil
import pytest

from tests.pages.content import needs_ffmpeg
from tests.support.patience import PATIENCE
from zyre.web.pages.camera.source import Source, inputs_of

pytestmark = [pytest.mark.slow, needs_ffmpeg]

PASSWORD, LOGIN = "hun'ter2%40", base64.b64encode(b"mia:hun'ter2@")
FILM = "ffmpeg -nostdin -v error -re -f lavfi -i testsrc=s=64x48:r=12:d=30 -pix_fmt yuv420p"
SDP = b"v=0\r\ns=camera\r\nt=0 0\r\nm=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\na=control:video\r\n"


@contextmanager
def filming(coding, **options):
    with subprocess.Popen([*FILM.split(), *coding.split()], **options) as process:
        try:
            yield process
        finally:
            process.kill()


class Camera(socketserver.StreamRequestHandler):
    """Sends H.264 by RTSP over TCP, or JPEGs by HTTP, after a login."""

    def handle(self):
        with suppress(OSError):
            while head := list(iter(lambda: self.rfile.readline().strip(), b"")):
                method, _, self.protocol = head[0].split()
                self.numbers = [line for line in head if line.startswith(b"CSeq")]
                if not any(line.endswith(LOGIN) for line in head):
                    self.answer(b"401 Unauthorized", b'WWW-Authenticate: Basic realm="camera"', b"Content-Length: 0")
                elif method == b"DESCRIBE":
                    self.answer(b"200 OK", b"Content-Length: %d" % len(SDP), body=SDP)
                elif method == b"GET":
                    self.answer(b"200 OK", b"Content-Type: multipart/x-mixed-replace;boundary=ffmpeg")
                    return self.send_jpegs()
                else:
                    self.answer(b"200 OK", b"Session: 1", b"Transport: RTP/AVP/TCP;unicast;interleaved=0-1")
                    if method == b"PLAY":
                        return self.send_packets()
        return None

    def answer(self, status, *headers, body=b""):
        self.wfile.write(b"\r\n".join([self.protocol + b" " + status, *self.numbers, *headers, b"", body]))

    def send_jpegs(self):
        with filming("-pix_fmt yuvj420p -f mpjpeg -", stdout=subprocess.PIPE) as process:
            while data := process.stdout.read1():
                self.wfile.write(data)

    def send_packets(self):
        with socket.socket(type=socket.SOCK_DGRAM) as packets:
            packets.bind(("127.0.0.1", 0))
            packets.settimeout(PATIENCE)
            coding = "-c:v libx264 -tune zerolatency -g 6 -rtpflags skip_rtcp -f rtp"
            with filming(f"{coding} rtp://127.0.0.1:{packets.getsockname()[1]}", stdout=subprocess.DEVNULL):
                while packet := packets.recv(2000):
                    self.wfile.write(b"$\0" + len(packet).to_bytes(2) + packet)


@pytest.mark.parametrize("scheme", ["rtsp", "http"])
def test_a_camera_gets_its_password_but_the_process_list_does_not(scheme):
    received = queue.SimpleQueue()
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Camera) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            inputs = inputs_of(f"{scheme}://mia:{PASSWORD}@127.0.0.1:{server.server_address[1]}/live", "")
            with closing(Source(inputs, lambda kind, data: received.put(kind), received.put)):
                assert [received.get(timeout=PATIENCE) for _ in range(24)] == ["picture"] * 24
                assert not [child for child in psutil.Process().children() if "ter2" in " ".join(child.cmdline())]
        finally:
            server.shutdown()
