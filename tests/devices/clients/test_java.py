"""What only the client for Java has: threads, keys, and the limits of Android."""

import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

import zyre
from tests.devices.boards import ROOT
from tests.devices.keys.house import OTHER, House
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from zyre.devices.keys import open_keyring

pytestmark = [pytest.mark.slow, pytest.mark.lan]

SOURCE = (ROOT / "java/Zyre.java").read_text("utf-8")
#: The packages and classes that the client may use. Android has had all of them since API level 24.
ANDROID = {
    "java.io": "BufferedInputStream DataInputStream IOException InputStream OutputStream PrintStream",
    "java.lang": "AutoCloseable Boolean CharSequence Character Class Double Exception Integer InterruptedException "
    "Iterable Long Math Number Object Runnable RuntimeException String StringBuilder System Thread "
    "ThreadLocal Throwable",
    "java.lang.invoke": "CallSite LambdaMetafactory MethodHandle MethodHandles MethodType",  # for lambdas
    "java.math": "BigInteger",
    "java.net": "DatagramPacket DatagramSocket InetAddress InetSocketAddress Socket SocketAddress "
    "SocketTimeoutException",
    "java.nio": "ByteBuffer CharBuffer",
    "java.nio.charset": "CharacterCodingException Charset CharsetDecoder StandardCharsets",
    "java.security": "GeneralSecurityException MessageDigest SecureRandom",
    "java.security.cert": "CertificateException X509Certificate",
    "java.util": "AbstractMap ArrayList Arrays Collection Collections HashMap HashSet Iterator LinkedHashMap List Map "
    "NavigableMap Objects Set StringJoiner TreeMap UUID",
    "java.util.concurrent": "BlockingQueue ConcurrentHashMap CopyOnWriteArraySet LinkedBlockingQueue ThreadFactory "
    "ThreadPoolExecutor TimeUnit",
    "java.util.function": "BiConsumer BooleanSupplier Consumer Function Predicate",
    "java.util.regex": "Matcher Pattern",
    "java.util.stream": "IntStream Stream",
    "javax.net.ssl": "KeyManager SNIHostName SSLContext SSLParameters SSLSocket SSLSocketFactory TrustManager "
    "X509TrustManager",
}


@pytest.fixture
def client():
    return "java"


@pytest.fixture
def bulb(puppet, laptop, new_host):
    @laptop.function
    def double(number: int) -> int:
        return 2 * number

    @laptop.function
    def ask_back(number: int) -> int:
        return laptop.remote("relay", peer="bulb", timeout=PATIENCE)("double", number)

    new_host()
    started = puppet()
    laptop.wait_for("bulb", timeout=PATIENCE)
    return started


@pytest.fixture
def call(laptop):
    return lambda name, *args, **kwargs: laptop.remote(name, peer="bulb", timeout=PATIENCE)(*args, **kwargs)


def subscribe(bulb, laptop, *topics):
    for topic in topics:
        bulb.do("subscribe", topic)
        expect(laptop, zyre.Join, name="bulb", group=topic)


def test_the_file_uses_only_classes_of_android(command_of):
    assert set(re.findall(r"^import (.*)\.[\w*]+;", SOURCE, re.M)) <= ANDROID.keys()
    compiled = b"".join(file.read_bytes() for file in command_of("java")[-2].glob("Zyre*.class"))
    used = {name.decode().replace("/", ".") for name in re.findall(rb"javax?/[a-z/]+/[A-Z][A-Za-z0-9]*", compiled)}
    assert "javax.net.ssl.SSLSocket" in used
    assert used <= {f"{package}.{name}" for package, names in ANDROID.items() for name in names.split()}


def test_handlers_may_throw_and_call(bulb, laptop, call):
    subscribe(bulb, laptop, "news")
    laptop.publish("news", "throw")
    laptop.shout("news", b"no JSON")
    laptop.publish("news", "call")
    laptop.whisper("bulb", "psst")
    bulb.wait(lambda: bulb.messages() == [("news", "laptop", 42)])
    for problem in ("thrown on request", "invalid JSON", "a whisper of laptop"):
        bulb.expect_problem(problem)
    assert call("relay", "ask_back", 4) == 8
    for name, arguments, why in [
        ("nan", {}, "cannot express"),
        ("circle", {}, "nested"),
        ("add", {"a": 1}, "position"),
    ]:
        with pytest.raises(zyre.ServiceError, match=why):
            call(name, **arguments)


def test_a_handler_that_hangs_holds_up_nothing_else_and_its_losses_are_reported(bulb, laptop, call, running):
    subscribe(bulb, laptop, "stuck", "news")
    hanging = running(ThreadPoolExecutor()).submit(call, "hang")
    laptop.publish("stuck", "hang")
    bulb.wait(lambda: len(bulb.events("hanging")) == 2)
    for number in range(1002):
        laptop.publish("stuck", number)
        if number % 500 == 1:  # the host keeps only 1,000 messages, so let it pass them on
            assert call("add", number, 1) == number + 1
    laptop.publish("news", "fresh")
    bulb.wait(lambda: bulb.messages() == [("news", "laptop", "fresh")])
    bulb.do("release")
    assert hanging.result() is True
    bulb.wait(lambda: [value for _, _, value in bulb.messages()] == ["fresh", "hang", *range(2, 1002)])
    bulb.wait(lambda: sum("too slow" in why for _, why in bulb.events("problem")) == 2)


def test_two_threads_call_and_publish(bulb, laptop, call):
    heard = {topic: laptop.subscribe(topic) for topic in ("race/a", "race/b")}
    assert call("add", 1, 1) == 2  # this request reaches the host after the subscriptions
    bulb.do("race")
    for subscription in heard.values():
        assert [subscription.get(PATIENCE).value for _ in range(60)] == list(range(0, 120, 2))


def test_wildcards(bulb, laptop):
    for pattern in ("climate/*", "*/cellar", "doors/?"):
        bulb.do("subscribe", pattern)
    until(lambda: laptop.publish("doors/1", 0))
    for number, topic in enumerate(["climate/cellar", "doors/12", "climate/a/b"], 1):
        laptop.publish(topic, number)
    bulb.wait(lambda: len(bulb.messages()) == 4)
    received = sorted((value, topic) for topic, _, value in bulb.messages())
    assert received == [(0, "doors/1"), (1, "climate/cellar"), (1, "climate/cellar"), (3, "climate/a/b")]


def test_json_is_strict_and_exact(bulb, laptop):
    def echo(text):
        return json.loads(laptop.request("bulb", "echo", text, timeout=PATIENCE).text)

    escaped = json.dumps(["\0\b\f\r/😀", "\ud83d", "\\" * 4000]).replace("/", "\\/")
    for text in (escaped, f"[{2**63 - 1},{2**63},{-(10**40)},-0.5e-7,1E+300,1.0]", ' [ {"1"\t: [ ] } ]\r\n'):
        assert repr(echo(text)) == repr(json.loads(text))
    broken = [
        "[1,]",
        "[,1]",
        "[01]",
        "[1 2]",
        "[1]]",
        "[1}",
        "[tru]",
        "[NaN]",
        "[{1:2}]",
        '[{"a"}]',
        '["\\x"]',
        '["\n"]',
    ]
    for text in (*broken, '["open', "[", " ", b'["\xff"]', "[" * 10_000):
        with pytest.raises(zyre.ServiceError, match="JSON"):
            echo(text)


def test_without_a_host_the_queue_is_bounded(puppet):
    bulb = puppet()
    assert "too long" in bulb.refuse("say", "HOME", "78" * 20_000)
    for _ in range(1000):
        bulb.send("publish", "HOME", "1")
    assert "1000 messages wait" in bulb.refuse("publish", "HOME", "1")
    bulb.expect_problem("does 'zyre devices' run")


def test_a_key_admits_it_to_its_groups_and_only_at_a_true_host(puppet, running, tmp_path, port, monkeypatch):
    pytest.importorskip("cryptography", reason="keys of devices need the extra security")
    house = running(House(tmp_path, port, monkeypatch))
    false = running(zyre.devices.serve(house.node("neighbour", secret=OTHER)))
    hall = house.node("hall")
    key = open_keyring(house.node("desk"), is_host=False).issue("bulb", ["HOME", "climate/hall"])
    true = running(zyre.devices.serve(hall))
    bulb = puppet("bulb", f"127.0.0.1:{false.tcp_port},127.0.0.1:{true.tcp_port}", key)
    hall.wait_for("bulb", timeout=PATIENCE)
    bulb.expect_problem(f"{false.tcp_port}: this host does not belong to the cluster of the key")
    assert hall.remote("add", peer="bulb", timeout=PATIENCE)(2, 3) == 5
    bulb.do("subscribe", "climate/*")
    until(lambda: hall.publish("climate/hall", 21))
    bulb.wait(lambda: bulb.messages() == [("climate/hall", "hall", 21)])
    bulb.do("publish", "OFFICE", "1")
    bulb.expect_problem("may use only")
    bulb.do("close")
    searching = puppet("bulb", "-", key)
    searching.wait(lambda: searching.events("ready"))
