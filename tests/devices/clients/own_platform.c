/* Runs the client for C on a platform of its own, with a virtual clock and a host that is a string of bytes.
 *
 *     own_platform talk              prints what a device with a key does in a sound conversation
 *     own_platform fuzz SEED ROUNDS  damages that conversation at random, and prints how often handlers ran
 *     own_platform key KEY           prints what a device does if its program ignores the result of zyre_init
 *     own_platform integer JSON...   prints each number without its fraction, or 404
 *     own_platform text JSON...      prints each string after decoding and encoding it, or "invalid"
 */
#define ZYRE_NO_POSIX
#define ZYRE_LONGEST 256
#include "zyre.h"

#include <assert.h>
#include <stdio.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))

/* The head and the frame of each record of the host. A %zu stands for the size of the frame. */
static const char *const RECORDS[][2] = {
    {"{\"type\":\"welcome\",\"uuid\":\"AB\",\"got\":0,\"waiting\":1}", ""},
    {"{\"type\":\"value\",\"group\":\"HOME\",\"key\":\"light\",\"version\":3,\"n\":6,\"sizes\":[%zu]}", "true"},
    {"{\"type\":\"loaded\",\"group\":\"HOME\",\"n\":7}", ""},
    {"{\"type\":\"ack\",\"got\":1,\"waiting\":0}", ""},
    {"{\"type\":\"shout\",\"group\":\"news\",\"name\":\"\\u00e9ve\",\"n\":8,\"sizes\":[14,1]}", "{\"a\":[1,\"\\n\"]}7"},
    {"{\"type\":\"request\",\"service\":\"relay\",\"id\":5,\"n\":9,\"sizes\":[%zu]}", "[\"\\ud83d\\ude00\",-2.5e3]"},
    {"{\"type\":\"answer\",\"id\":2,\"sizes\":[%zu]}", "42"},
    {"{\"type\":\"gap\",\"missed\":1,\"why\":\"one is lost\",\"n\":10}", ""},
    {"{\"type\":\"bye\",\"why\":\"good night\"}", ""},
};
static const char *const TOKENS[] = {
    "\"", "\\", "\\u", "\\ud83d", "\\u0000", "[", "]", "{", "}", ",", ":", " ", "-", "0", "1", "256", "257", "\xff",
    "\xf0\x9f", "99999999999999999999", "null", "true", "\"n\":3,", "\"error\":\"no\",", "\"sizes\":[256],",
};
enum { MAX_TEXT_BYTES = 600, SILENCE = 1000 };

static bool is_fuzzing, has_datagram, has_stream;
static uint32_t clock_ms;
static uint64_t generator;
static unsigned long handler_runs;
/* The bytes of the host. At each SILENCE, a receive times out once, as between two real records. */
static int stream[COUNT(RECORDS) * (2 * MAX_TEXT_BYTES + 3)];
static size_t stream_size, stream_position;

static size_t below(size_t limit) {
    generator = generator * 6364136223846793005u + 1442695040888963407u;
    return (size_t)(generator >> 33) % limit;
}

static void say(const char *what, const char *first, const char *second) {
    char line[4096];
    snprintf(line, sizeof line, "%s %s %s", what, first, second); /* lets the sanitizer check both texts */
    if (!is_fuzzing)
        puts(line);
}

static uint32_t own_now(void) {
    return clock_ms++;
}

static uint64_t own_random(void) {
    return 77;
}

static void own_broadcast(zyre_device *device, uint16_t port, const void *data, size_t size) {
    (void)device;
    assert(port == 5667 && size > 0 && *(const char *)data == '{');
    has_datagram = stream_position < stream_size;
}

static const char *own_connect(zyre_device *device, zyre_address host, const char *pin, uint32_t timeout_ms) {
    (void)device, (void)timeout_ms;
    assert(host.port == 4000 && !has_stream);
    say("connect", host.ip, pin);
    has_stream = true;
    return NULL;
}

static long own_send(zyre_device *device, const void *data, size_t size, uint32_t timeout_ms) {
    (void)device, (void)timeout_ms;
    assert(has_stream);
    if (is_fuzzing) return below(100) == 0 ? -1 : (long)(1 + below(size));
    printf("send %.*s\n", (int)size - 2, (const char *)data + 2);
    return (long)size;
}

static long own_receive(zyre_device *device, void *buffer, size_t size, zyre_address *source, uint32_t timeout_ms) {
    (void)device;
    if (source && has_datagram) {
        has_datagram = false;
        strcpy(source->ip, "192.0.2.1");
        memcpy(buffer, "4000", 4);
        return 4;
    }
    size_t count = 0;
    size_t wanted = 1 + below(size);
    while (has_stream && count < wanted && stream_position < stream_size && stream[stream_position] != SILENCE)
        ((char *)buffer)[count++] = (char)stream[stream_position++];
    if (count > 0) return (long)count;
    stream_position += has_stream && stream_position < stream_size;
    clock_ms += timeout_ms;
    return 0;
}

static void own_close(zyre_device *device) {
    (void)device;
    has_datagram = has_stream = false;
}

/* Give a text to each function for JSON. A copy of the exact size lets the sanitizer see a read beyond its end. */
static void read_json(const char *text) {
    char *json = strcpy(malloc(strlen(text) + 1), text);
    const char *values[] = {json, zyre_json_element(json, below(3)), zyre_json_member(json, "a")};
    for (size_t i = 0; i < COUNT(values); i++) {
        size_t size = 1 + below(12);
        char *small = malloc(size);
        zyre_json_text(values[i], small, size);
        assert(strlen(small) < size);
        zyre_json_quote(values[i], small, size);
        zyre_json_integer(values[i], zyre_json_bool(values[i]));
        free(small);
    }
    free(json);
}

static void on_problem(zyre_device *device, const char *problem) {
    (void)device;
    say("problem", problem, "");
}

static void on_change(zyre_device *device, const char *key, const char *json) {
    (void)device;
    handler_runs++;
    say("change", key, json ? json : "deleted");
}

static void on_news(zyre_device *device, const char *topic, const char *sender, const char *json) {
    (void)device, (void)topic;
    handler_runs++;
    say("news", sender, json);
}

static bool relay(zyre_device *device, const char *arguments, char *result, size_t size) {
    handler_runs++;
    const char *answer = zyre_call(device, NULL, "ask", arguments, 1000);
    snprintf(result, size, "%s", answer ? answer : device->error);
    return answer != NULL;
}

/* Cut the text off, or replace a few of its bytes with a token, which may be repeated. */
static void mutate(char *text) {
    char rest[MAX_TEXT_BYTES];
    size_t start = below(strlen(text) + 1);
    size_t end = start + below(4);
    strcpy(rest, end < strlen(text) && below(10) ? text + end : "");
    text[start] = '\0';
    const char *token = TOKENS[below(COUNT(TOKENS))];
    for (size_t times = below(10) ? below(2) : below(400); times > 0; times--)
        strncat(text, token, MAX_TEXT_BYTES - 1 - strlen(text));
    strncat(text, rest, MAX_TEXT_BYTES - 1 - strlen(text));
}

static void append(const char *text) {
    for (; *text; text++)
        stream[stream_size++] = (unsigned char)*text;
}

static void write_stream(void) {
    stream_size = stream_position = 0;
    for (size_t i = 0; i < COUNT(RECORDS); i++) {
        const char *const *record = RECORDS[is_fuzzing && below(10) == 0 ? below(COUNT(RECORDS)) : i];
        char head[MAX_TEXT_BYTES], frame[MAX_TEXT_BYTES];
        strcpy(frame, record[1]);
        while (is_fuzzing && *frame && below(2) == 0)
            mutate(frame);
        snprintf(head, sizeof head, record[0], strlen(frame));
        while (is_fuzzing && below(6) == 0)
            mutate(head);
        read_json(head);
        read_json(frame);
        stream[stream_size++] = (int)(strlen(head) / 256);
        stream[stream_size++] = (int)(strlen(head) % 256);
        append(head);
        append(frame);
        stream[stream_size++] = SILENCE;
    }
    if (is_fuzzing && below(4) == 0)
        stream[below(stream_size)] = (int)below(256);
}

static const zyre_platform platform = {
    own_now, own_random, own_broadcast, own_connect, own_send, own_receive, own_close,
};

static void run_with_key(const char *key) {
    static zyre_device device;
    zyre_config config = {.name = "bulb", .group = "HOME", .platform = &platform, .on_problem = on_problem};
    config.key = key;
    write_stream();
    if (!zyre_init(&device, &config))
        say("failure", device.error, "");
    device.error[0] = '\0'; /* otherwise the same problem would not be reported again */
    zyre_run(&device, 3000);
}

static void converse(void) {
    static zyre_device device;
    zyre_config config = {.name = "bulb", .group = "HOME", .platform = &platform, .on_problem = on_problem};
    config.key = "0123456789abcdef0123456789abcdef.TICKET";
    clock_ms = UINT32_MAX - 300; /* it wraps around within the conversation */
    write_stream();
    assert(zyre_init(&device, &config));
    assert(zyre_follow(&device, "light", on_change));
    assert(zyre_subscribe(&device, "news", on_news));
    assert(zyre_offer(&device, "relay", relay));
    assert(zyre_publish(&device, "caf\xe9", "1"));
    zyre_run(&device, 3000);
    zyre_close(&device, 100);
    assert(!has_stream && device.queue_size <= sizeof device.queue);
}

int main(int argc, char **argv) {
    is_fuzzing = !strcmp(argv[1], "fuzz");
    if (is_fuzzing) {
        generator = strtoull(argv[2], NULL, 10);
        for (long rounds = atol(argv[3]); rounds > 0; rounds--)
            converse();
        printf("%lu\n", handler_runs);
    } else if (!strcmp(argv[1], "talk")) {
        converse();
    } else if (!strcmp(argv[1], "key")) {
        run_with_key(argv[2]);
    } else if (!strcmp(argv[1], "integer")) {
        for (int i = 2; i < argc; i++)
            printf("%lld\n", (long long)zyre_json_integer(argv[i], 404));
    } else {
        for (int i = 2; i < argc; i++) {
            char text[32], json[200];
            bool is_valid = zyre_json_text(argv[i], text, sizeof text) && zyre_json_quote(text, json, sizeof json);
            puts(is_valid ? json : "invalid");
        }
    }
    return 0;
}
