/* zyre for C99: makes a program a guest of a cluster. A computer in the network must run `zyre devices`.
 * Include this header before all others, and use a device from one thread only. Nothing here allocates memory.
 * Names that begin with zyre__ are private. The manual is docs/reference/c-and-java.md, and "Devices" in
 * docs/reference/protocol/page-protocol.md has the protocol. License: MPL-2.0. */
#ifndef ZYRE_DEVICE_H
#define ZYRE_DEVICE_H
#define ZYRE_VERSION "2.0.0"

#if defined(__STRICT_ANSI__) && !defined(_POSIX_C_SOURCE)
#define _POSIX_C_SOURCE 200809L /* -std=c99 would hide the clock */
#endif
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#ifndef ZYRE_LONGEST /* It determines the size of zyre_device, so it must be the same in all source files. */
#define ZYRE_LONGEST 1024 /* bytes of a message, a value, a call's arguments, or its result: 256 to 60000 */
#endif
enum { ZYRE_MAX_HOSTS = 4, ZYRE_MAX_KEYS = 8, ZYRE_MAX_SUBSCRIPTIONS = 15, ZYRE_MAX_FUNCTIONS = 16 };
enum { ZYRE__PORT = 5667, ZYRE__STEP_MS = 100, ZYRE__SEARCH_MS = 500, ZYRE__PING_MS = 2000, ZYRE__REPLY_MS = 4000 };
enum { ZYRE__LOAD_MS = 10000 };

typedef struct zyre_device zyre_device;

typedef struct {
    char ip[16]; /* such as "192.168.1.7" */
    uint16_t port; /* usually 5667 */
} zyre_address;

/* All that a device needs from its system. It has one socket at a time, and closes it before it opens another. */
typedef struct {
    uint32_t (*now)(void); /* milliseconds of a monotonic clock, which may wrap around */
    uint64_t (*random)(void); /* must differ after each restart, but need not be secret */
    /* Broadcast a datagram. Open a UDP socket first, unless it is still open. */
    void (*broadcast)(zyre_device *, uint16_t port, const void *data, size_t size);
    /* Open a TCP connection. Return NULL, or the reason of the failure. Unless `pin` is empty, use TLS, and check the
     * host's certificate as docs/reference/protocol/device-key-format.md describes. */
    const char *(*connect)(zyre_device *, zyre_address host, const char *pin, uint32_t timeout_ms);
    /* These two wait until they can transfer something. They return the number of bytes, 0 after the timeout, or -1
     * if the connection has ended. `source` is NULL for TCP. If no socket is open, `receive` only waits. */
    long (*send)(zyre_device *, const void *data, size_t size, uint32_t timeout_ms);
    long (*receive)(zyre_device *, void *buffer, size_t size, zyre_address *source, uint32_t timeout_ms);
    void (*close)(zyre_device *); /* also called if no socket is open */
} zyre_platform;

/* Handlers run inside zyre_run and the first zyre_get; zyre_set runs that of its key. Don't keep their arguments. */
typedef void zyre_on_message(zyre_device *, const char *topic, const char *sender, const char *json);
typedef void zyre_on_change(zyre_device *, const char *key, const char *json); /* json is NULL for a deleted key */
/* Write JSON into `result`, which holds null at first, and return true. To fail, write a reason, and return false. */
typedef bool zyre_function(zyre_device *, const char *arguments, char *result, size_t size);

/* The device keeps pointers to these texts, and to the names of all its handlers. */
typedef struct {
    const char *name;
    const char *group; /* the device joins this group, and uses its state */
    const zyre_platform *platform; /* this and the next field are required only with ZYRE_NO_POSIX */
    void (*on_problem)(zyre_device *, const char *problem); /* hears of losses and refusals; must not call the device */
    zyre_address hosts[ZYRE_MAX_HOSTS]; /* by default, the device searches */
    const char *cluster; /* the name and the beacon port of the cluster, if the nodes have set them */
    uint16_t port;
    const char *key; /* from `zyre keys device`; needs a platform with TLS */
} zyre_config;

typedef struct {
    char head[ZYRE_LONGEST + 1], data[ZYRE_LONGEST + 1];
    int64_t confirmed; /* the last of our records that was confirmed when this one arrived */
} zyre__record;

typedef struct {
    int64_t version;
    uint32_t at;
    bool is_valid;
} zyre__key_read;

typedef struct {
    const char *name;
    zyre_on_change *handler;
    char json[ZYRE_LONGEST + 1]; /* empty without a value */
    int64_t last_write; /* the number of our last record that wrote the key */
    int64_t version; /* of the host's last value */
    zyre__key_read read; /* the last zyre_get since the last write */
    bool is_untold; /* the handler has not seen the value */
} zyre__key;

struct zyre_device {
    zyre_config config;
    char error[256]; /* the reason why a function has returned false */
    bool is_connected; /* a host has welcomed the device */
    int socket; /* for the platform; -1 at first. All further fields are private */
    struct { const char *topic; zyre_on_message *handler; } subscriptions[ZYRE_MAX_SUBSCRIPTIONS];
    struct { const char *name; zyre_function *function; } functions[ZYRE_MAX_FUNCTIONS];
    zyre__key keys[ZYRE_MAX_KEYS];
    size_t subscription_count, function_count, key_count, host_count;
    char pin[33];
    uint32_t host_index; /* which of the given hosts, or of the answers to a search, we try next */
    uint32_t answer_count, failures, tried_at, backoff_ms, sent_at, awaited_since;
    bool is_searching, is_open, had_host, awaits_reply, has_delivery, is_loaded, is_handling;
    int64_t life; /* a random id of this run */
    int64_t last_posted, last_confirmed, last_handled; /* the numbers of two of our records, and of a delivery */
    zyre__record incoming, delivery, handled;
    char outgoing[ZYRE_LONGEST + 2048];
    char queue[4 * ZYRE_LONGEST + 2048]; /* the records that no host has confirmed, one after the other */
    size_t queue_size;
};

/* ---- Reading JSON. A value is a pointer to its first character. All functions accept NULL and malformed text, so
 * you can nest them. The skip functions return the end of what they have skipped, or NULL. ---- */
static inline const char *zyre__skip_space(const char *at) {
    return at ? at + strspn(at, " \t\r\n") : NULL;
}

static inline const char *zyre__skip_mark(const char *at, char mark) {
    at = zyre__skip_space(at);
    return at && *at == mark ? zyre__skip_space(at + 1) : NULL;
}

static inline const char *zyre__skip_string(const char *at) {
    if (!at || *at != '"') return NULL;
    for (at++; *at && *at != '"'; at++)
        if (at[0] == '\\' && at[1])
            at++;
    return *at ? at + 1 : NULL;
}

/* This only counts brackets, because recursion would let a host overflow the stack. */
static inline const char *zyre__skip_value(const char *at) {
    at = zyre__skip_space(at);
    if (!at || strchr(",]}", *at)) return NULL;
    if (!strchr("\"[{", *at)) return at + strcspn(at, ",]} \t\r\n");
    for (int depth = 0; at && *at;) {
        depth += *at == '[' || *at == '{';
        depth -= *at == ']' || *at == '}';
        at = *at == '"' ? zyre__skip_string(at) : at + 1;
        if (depth == 0) return at;
    }
    return NULL;
}

static inline const char *zyre__next_item(const char *json) {
    return zyre__skip_mark(zyre__skip_value(json), ',');
}

/* Return the number in an escape such as \u00e9, or 0. */
static inline long zyre__code_unit(const char *at) {
    if (strncmp(at, "\\u", 2) || strspn(at + 2, "0123456789abcdefABCDEF") < 4) return 0;
    return strtol((char[]){at[2], at[3], at[4], at[5], '\0'}, NULL, 16);
}

/* Return the code point of the escape at *cursor, or 0 if it is invalid, and move the cursor past the escape. */
static inline long zyre__unescape(const char **cursor) {
    static const char letters[] = "\"\\/bfnrt";
    const char *escape = *cursor;
    const char *letter = strchr(letters, escape[1]);
    long code = letter ? "\"\\/\b\f\n\r\t"[letter - letters] : zyre__code_unit(escape);
    *cursor += letter || !code ? 2 : 6;
    if (code < 0xD800 || code > 0xDFFF) return code;
    long low_surrogate = zyre__code_unit(*cursor);
    if (code >= 0xDC00 || low_surrogate < 0xDC00 || low_surrogate > 0xDFFF) return 0;
    *cursor += 6;
    return 0x10000 + (code - 0xD800) * 0x400 + (low_surrogate - 0xDC00);
}

/* Decode a string into UTF-8. Returns false for another type, or if the text doesn't fit. */
static inline bool zyre_json_text(const char *json, char *text, size_t size) {
    static const long lead_bits[] = {0, 0, 0xC0, 0xE0, 0xF0}; /* by the number of bytes of a character */
    const char *at = zyre__skip_space(json);
    memset(text, 0, size);
    if (size == 0 || !zyre__skip_string(at)) return false;
    for (at++; *at != '"';) {
        bool is_escape = *at == '\\';
        long code = is_escape ? zyre__unescape(&at) : *at++;
        size_t count = is_escape ? 1u + (code >= 0x80) + (code >= 0x800) + (code >= 0x10000) : 1;
        if (code == 0 || count >= size) return false;
        for (size_t i = count - 1; i > 0; i--, code >>= 6)
            text[i] = (char)(0x80 | (code & 0x3F));
        text[0] = (char)(lead_bits[count] | code);
        text += count;
        size -= count;
    }
    return true;
}

static inline bool zyre__equals(const char *json, const char *text) {
    char decoded[256]; /* the names in a cluster have at most 255 bytes */
    return zyre_json_text(json, decoded, sizeof decoded) && !strcmp(decoded, text);
}

static inline const char *zyre_json_member(const char *object, const char *name) {
    for (const char *key = zyre__skip_mark(object, '{'); key;) {
        const char *value = zyre__skip_mark(zyre__skip_string(key), ':');
        if (zyre__equals(key, name)) return value;
        key = zyre__next_item(value);
    }
    return NULL;
}

static inline const char *zyre_json_element(const char *list, size_t index) {
    const char *element = zyre__skip_mark(list, '[');
    for (size_t i = 0; element && i < index; i++)
        element = zyre__next_item(element);
    return zyre__skip_value(element) ? element : NULL;
}

static inline bool zyre_json_bool(const char *json) {
    return json && !strncmp(zyre__skip_space(json), "true", 4);
}

/* Return a number without its fraction, or the fallback for another type, or if 64 bits cannot hold the number. */
static inline int64_t zyre_json_integer(const char *json, int64_t fallback) {
    const char *minus = zyre__skip_mark(json, '-'), *at = minus ? minus : zyre__skip_space(json);
    long whole = at ? (long)strspn(at, "0123456789") : 0;
    if (whole == 0) return fallback;
    long digits = whole + (at[whole] == '.' ? (long)strspn(at + whole + 1, "0123456789") : 0);
    const char *end = at + digits + (digits > whole);
    long exponent = *end == 'e' || *end == 'E' ? strtol(end + 1, NULL, 10) : 0;
    uint64_t number = 0, limit = (uint64_t)INT64_MAX + (minus != NULL);
    for (long i = 0; i - whole < exponent && (number || i < digits); i++) { /* the exponent moves the point */
        unsigned digit = i < digits ? (unsigned)(at[i + (i >= whole)] - '0') : 0;
        if (number > (limit - digit) / 10) return fallback;
        number = number * 10 + digit;
    }
    return minus && number ? -(int64_t)(number - 1) - 1 : (int64_t)number;
}

/* ---- Writing records ---- */
typedef struct {
    char *data;
    size_t capacity, size; /* after an overflow, size is greater than capacity */
} zyre__writer;

static inline void zyre__put(zyre__writer *out, const char *data, size_t size) {
    if (out->size + size <= out->capacity)
        memcpy(out->data + out->size, data, size);
    out->size += size;
}

/* Return the number of bytes of the first character, or 0 if they are not UTF-8. */
static inline size_t zyre__character_size(const unsigned char *at) {
    if (at[0] < 0x80) return 1;
    bool is_overlong = at[0] < 0xC2 || (at[0] == 0xE0 && at[1] < 0xA0) || (at[0] == 0xF0 && at[1] < 0x90);
    bool is_reserved = at[0] > 0xF4 || (at[0] == 0xED && at[1] >= 0xA0) || (at[0] == 0xF4 && at[1] >= 0x90);
    size_t size = 2u + (at[0] >= 0xE0) + (at[0] >= 0xF0);
    for (size_t i = 1; i < size; i++)
        if ((at[i] & 0xC0) != 0x80) return 0;
    return is_overlong || is_reserved ? 0 : size;
}

/* A byte that is not UTF-8 is escaped as Latin-1. Otherwise the host would hang up whenever we repeat the record. */
static inline void zyre__put_string(zyre__writer *out, const char *text) {
    static const char hex[] = "0123456789abcdef";
    zyre__put(out, "\"", 1);
    while (text && *text) {
        unsigned char byte = (unsigned char)*text;
        size_t size = zyre__character_size((const unsigned char *)text);
        if (size == 0 || byte < ' ' || byte == '"' || byte == '\\')
            zyre__put(out, (char[]){'\\', 'u', '0', '0', hex[byte / 16], hex[byte % 16]}, 6);
        else
            zyre__put(out, text, size);
        text += size ? size : 1;
    }
    zyre__put(out, "\"", 1);
}

static inline void zyre__put_digits(zyre__writer *out, uint64_t number) {
    if (number >= 10)
        zyre__put_digits(out, number / 10);
    zyre__put(out, &"0123456789"[number % 10], 1);
}

/* Write `format`, with a quoted text in place of each $, and an int64_t that is not negative in place of each #. */
static inline void zyre__print(zyre__writer *out, const char *format, ...) {
    va_list values;
    va_start(values, format);
    for (; *format; format++) {
        if (*format == '$')
            zyre__put_string(out, va_arg(values, const char *));
        else if (*format == '#')
            zyre__put_digits(out, (uint64_t)va_arg(values, int64_t));
        else
            zyre__put(out, format, 1);
    }
    va_end(values);
}

/* Encode a text as a JSON string. Returns false if that doesn't fit. */
static inline bool zyre_json_quote(const char *text, char *json, size_t size) {
    zyre__writer out = {json, size, 0};
    zyre__put_string(&out, text);
    zyre__put(&out, "", 1);
    return out.size <= size;
}

static inline bool zyre__fail(zyre_device *device, const char *reason) {
    strcpy(device->error, strlen(reason) < sizeof device->error ? reason : "the platform has failed");
    return false;
}

/* Begin a record in device->outgoing. Its first two bytes are left for the length of the head. */
static inline zyre__writer zyre__begin(zyre_device *device, const char *type) {
    zyre__writer out = {device->outgoing, sizeof device->outgoing, 2};
    zyre__print(&out, "{\"type\":$", type);
    return out;
}

/* End the head, and add the frame, if there is one. */
static inline bool zyre__finish(zyre_device *device, zyre__writer *out, const char *frame) {
    size_t size = frame ? strlen(frame) : 0;
    if (size > ZYRE_LONGEST) return zyre__fail(device, "the value is longer than ZYRE_LONGEST");
    zyre__print(out, frame ? ",\"sizes\":[#]}" : "}", (int64_t)size);
    out->data[0] = (char)((out->size - 2) / 256);
    out->data[1] = (char)((out->size - 2) % 256);
    zyre__put(out, frame ? frame : "", size);
    return out->size <= out->capacity || zyre__fail(device, "the names are too long for one record");
}

/* ---- The connection ---- */
static inline uint32_t zyre__now(zyre_device *device) {
    return device->config.platform->now();
}

static inline uint32_t zyre__time_left(zyre_device *device, uint32_t start, uint32_t period_ms) {
    uint32_t passed_ms = zyre__now(device) - start;
    return passed_ms < period_ms ? period_ms - passed_ms : 0;
}

/* Close the socket, and schedule the next attempt: after a `problem`, at the next host. A connection that merely
 * breaks is no problem, because the next one carries on without a loss. Returns false. */
static inline bool zyre__disconnect(zyre_device *device, const char *problem) {
    if (problem) {
        if (strcmp(problem, device->error)) /* not again at each attempt */
            device->config.on_problem(device, problem);
        zyre__fail(device, problem);
        device->failures++;
        device->host_index++;
    }
    device->config.platform->close(device);
    device->is_open = device->is_connected = device->is_searching = false;
    device->has_delivery = device->awaits_reply = false;
    device->tried_at = zyre__now(device);
    device->backoff_ms = ZYRE__STEP_MS * (device->failures < 10 ? device->failures + 1 : 10);
    return false;
}

static inline bool zyre__on_hangup(zyre_device *device) {
    return zyre__disconnect(device, device->is_connected ? NULL : "the host has hung up before its welcome");
}

static inline bool zyre__transmit(zyre_device *device, const char *data, size_t size) {
    device->sent_at = zyre__now(device);
    if (!device->awaits_reply)
        device->awaited_since = device->sent_at;
    device->awaits_reply = true;
    for (size_t done = 0; done < size;) {
        long count = device->config.platform->send(device, data + done, size - done, ZYRE__REPLY_MS);
        if (count <= 0) return zyre__on_hangup(device);
        done += (size_t)count;
    }
    return true;
}

/* Confirm the last delivery. This also serves as a ping, so it must not disturb a record in device->outgoing. */
static inline void zyre__send_ack(zyre_device *device) {
    char record[64];
    zyre__writer out = {record, sizeof record, 2};
    zyre__print(&out, "{\"type\":\"ack\",\"seen\":#", device->last_handled);
    if (device->is_connected && zyre__finish(device, &out, NULL))
        zyre__transmit(device, record, out.size);
}

/* Begin a hello or a search, with the fields that they share. To subscribe to a topic, we join its group. */
static inline zyre__writer zyre__introduce(zyre_device *device) {
    const zyre_config *config = &device->config;
    zyre__writer out = zyre__begin(device, "hello");
    int64_t port = config->port ? config->port : 5670;
    zyre__print(&out, ",\"name\":$,\"cluster\":$,\"port\":#", config->name, config->cluster, port);
    zyre__print(&out, ",\"pin\":$,\"groups\":[$", device->pin, config->group);
    for (size_t i = 0; i < device->subscription_count; i++)
        zyre__print(&out, ",$", device->subscriptions[i].topic);
    zyre__print(&out, "]");
    return out;
}

static inline bool zyre__connect(zyre_device *device, zyre_address host) {
    /* If the program has ignored the failure of zyre_init, don't send a mistyped key without TLS. */
    if (device->config.key && !*device->pin) return zyre__disconnect(device, "the key is not a device's key");
    const char *ticket = device->config.key ? strchr(device->config.key, '.') + 1 : "";
    zyre__writer out = zyre__introduce(device);
    zyre__print(&out, ",\"ticket\":$,\"life\":\"#\",\"again\":#", ticket, device->life, (int64_t)device->had_host);
    zyre__print(&out, ",\"longest\":#,\"states\":{$:{\"keys\":[", (int64_t)ZYRE_LONGEST, device->config.group);
    for (size_t i = 0; i < device->key_count; i++)
        zyre__print(&out, i ? ",$" : "$", device->keys[i].name);
    zyre__print(&out, "]}}");
    device->config.platform->close(device);
    const char *problem = device->config.platform->connect(device, host, device->pin, ZYRE__PING_MS);
    if (problem) return zyre__disconnect(device, problem);
    zyre__print(&out, ",\"clock\":#", (int64_t)zyre__now(device));
    if (!zyre__finish(device, &out, NULL)) return zyre__disconnect(device, "the topics and keys are too long");
    device->is_open = true;
    return zyre__transmit(device, out.data, out.size);
}

static inline void zyre__broadcast(zyre_device *device) {
    if (device->is_searching) { /* the last search has found no further host */
        device->host_index = 0;
        if (device->failures++ == 0)
            device->config.on_problem(device, "no host answers; does 'zyre devices' run?");
    }
    zyre__writer out = zyre__introduce(device);
    if (zyre__finish(device, &out, NULL))
        device->config.platform->broadcast(device, ZYRE__PORT, out.data + 2, out.size - 2);
    device->is_searching = true;
    device->answer_count = 0;
    device->tried_at = zyre__now(device);
    device->backoff_ms = ZYRE__SEARCH_MS;
}

/* After the backoff, connect to one of the given hosts, or to one that answers a broadcast. Returns whether we did. */
static inline bool zyre__search(zyre_device *device, uint32_t wait_ms) {
    const zyre_address *given = device->config.hosts;
    if (!zyre__time_left(device, device->tried_at, device->backoff_ms)) {
        if (device->host_count) return zyre__connect(device, given[device->host_index % device->host_count]);
        zyre__broadcast(device);
    }
    char answer[6] = "";
    zyre_address host = {"", 0};
    device->config.platform->receive(device, answer, sizeof answer - 1, &host, wait_ms);
    host.port = (uint16_t)zyre_json_integer(answer, 0);
    return host.port && device->answer_count++ == device->host_index && zyre__connect(device, host);
}

/* ---- Receiving records ---- */
static inline int64_t zyre__number_of(const char *head, const char *field) {
    return zyre_json_integer(zyre_json_member(head, field), -1);
}

/* Return the bytes of all frames of a record, or more than ZYRE_LONGEST if a size is invalid. */
static inline size_t zyre__size_of_frames(const char *head) {
    size_t total = 0;
    for (const char *at = zyre_json_element(zyre_json_member(head, "sizes"), 0); at; at = zyre__next_item(at)) {
        int64_t size = zyre_json_integer(at, -1);
        total += size < 0 || size > ZYRE_LONGEST ? ZYRE_LONGEST + 1 : (size_t)size;
    }
    return total;
}

/* Read a part of a record, and add a zero. All parts must arrive within one timeout from `start`. */
static inline bool zyre__read(zyre_device *device, char *buffer, size_t size, uint32_t start) {
    if (size > ZYRE_LONGEST) return zyre__disconnect(device, "the host has sent a record that is too long");
    buffer[size] = '\0';
    for (size_t done = 0; done < size;) {
        uint32_t wait_ms = zyre__time_left(device, start, ZYRE__REPLY_MS);
        long count = device->config.platform->receive(device, buffer + done, size - done, NULL, wait_ms);
        if (count <= 0) return zyre__disconnect(device, "the host has stopped within a record");
        done += (size_t)count;
    }
    return true;
}

/* Remove the confirmed records from the queue. After a welcome, send the others again. */
static inline bool zyre__on_ack(zyre_device *device, int64_t got) {
    if (got < 0 || got > device->last_posted) return zyre__disconnect(device, "the host has sent an invalid ack");
    if (got > device->last_confirmed)
        device->last_confirmed = got;
    const char *head = device->queue + 2;
    while (device->queue_size && zyre__number_of(head, "n") <= got) {
        size_t size = (size_t)(zyre__skip_value(head) - device->queue) + zyre__size_of_frames(head);
        device->queue_size -= size;
        memmove(device->queue, device->queue + size, device->queue_size);
    }
    if (device->is_connected) return true;
    device->is_connected = device->had_host = true;
    device->failures = 0;
    if (!device->host_count)
        device->host_index = 0;
    device->error[0] = '\0';
    return !device->queue_size || zyre__transmit(device, device->queue, device->queue_size);
}

/* Python sends NaN, bytes and arrays in a binary format, whose first byte cannot begin a text. */
static inline bool zyre__is_binary(const zyre__record *record) {
    return (unsigned char)record->data[0] == 0x89;
}

/* Process the record in device->incoming. A delivery is kept for zyre_run, and an answer stays for zyre_call. */
static inline bool zyre__on_record(zyre_device *device) {
    const char *head = device->incoming.head;
    const char *type = zyre_json_member(head, "type");
    if (!type || !zyre__skip_value(head)) return zyre__disconnect(device, "the host has sent a malformed record");
    int64_t first_size = zyre_json_integer(zyre_json_element(zyre_json_member(head, "sizes"), 0), 0);
    device->incoming.data[first_size] = '\0'; /* further frames are no part of the value; all sizes are checked */
    if (zyre__equals(type, "bye")) {
        char why[sizeof device->error];
        zyre_json_text(zyre_json_member(head, "why"), why, sizeof why);
        return zyre__disconnect(device, *why ? why : "the host has ended the connection");
    }
    if (zyre__equals(type, device->is_connected ? "ack" : "welcome"))
        return zyre__on_ack(device, zyre__number_of(head, "got"));
    if (!device->is_connected) return zyre__disconnect(device, "the host has sent no welcome");
    if (zyre__number_of(head, "n") < 0) return true;
    if (device->has_delivery) return zyre__disconnect(device, "the host has not waited for our ack");
    device->delivery = device->incoming;
    device->delivery.confirmed = device->last_confirmed;
    device->has_delivery = true;
    return true;
}

/* Do the next step of the search, or receive one record. Returns whether a record has arrived. Runs no handlers. */
static inline bool zyre__poll(zyre_device *device, uint32_t wait_ms) {
    wait_ms = wait_ms < ZYRE__STEP_MS ? wait_ms : ZYRE__STEP_MS;
    if (!device->awaits_reply && !zyre__time_left(device, device->sent_at, ZYRE__PING_MS))
        zyre__send_ack(device);
    if (!device->is_open && !zyre__search(device, wait_ms)) return false;
    unsigned char length[3]; /* of the head, and the zero that zyre__read adds */
    long count = device->config.platform->receive(device, length, 1, NULL, wait_ms);
    if (count < 0) return zyre__on_hangup(device);
    bool is_overdue = device->awaits_reply && !zyre__time_left(device, device->awaited_since, ZYRE__REPLY_MS);
    if (count == 0) return is_overdue && zyre__disconnect(device, "the host has stopped responding");

    zyre__record *record = &device->incoming;
    uint32_t start = zyre__now(device);
    device->awaits_reply = false;
    return zyre__read(device, (char *)&length[1], 1, start)
        && zyre__read(device, record->head, length[0] * 256u + length[1], start)
        && zyre__read(device, record->data, zyre__size_of_frames(record->head), start)
        && zyre__on_record(device);
}

/* Number a record, keep it until a host confirms it, and send it. If the queue is full, wait for confirmations. */
static inline bool zyre__post(zyre_device *device, zyre__writer *out, const char *frame) {
    zyre__print(out, ",\"n\":#", device->last_posted + 1);
    if (!zyre__finish(device, out, frame)) return false;
    for (uint32_t start = zyre__now(device); device->queue_size + out->size > sizeof device->queue;) {
        if (!device->is_connected || !zyre__time_left(device, start, ZYRE__REPLY_MS))
            return zyre__fail(device, "not sent: the queue for the host is full");
        zyre__poll(device, ZYRE__STEP_MS);
    }
    memcpy(device->queue + device->queue_size, out->data, out->size);
    device->queue_size += out->size;
    device->last_posted++;
    if (device->is_connected)
        zyre__transmit(device, out->data, out->size);
    return true;
}

/* ---- Running handlers ---- */
static inline zyre__key *zyre__find_key(zyre_device *device, const char *name) {
    for (size_t i = 0; i < device->key_count; i++)
        if (!strcmp(device->keys[i].name, name)) return &device->keys[i];
    return NULL;
}

static inline void zyre__change(zyre__key *key, const char *json) {
    key->is_untold |= strcmp(key->json, json) != 0;
    memmove(key->json, json, strlen(json) + 1);
}

static inline void zyre__tell(zyre_device *device, zyre__key *key) {
    bool is_untold = key->is_untold;
    key->is_untold = false;
    if (!is_untold || !key->handler) return;
    zyre__key_read reads[ZYRE_MAX_KEYS]; /* the handler's reads are not those of the code that it interrupts */
    for (size_t i = 0; i < ZYRE_MAX_KEYS; i++) {
        reads[i] = device->keys[i].read;
        device->keys[i].read.is_valid = false;
    }
    key->handler(device, key->name, *key->json ? key->json : NULL);
    for (size_t i = 0; i < ZYRE_MAX_KEYS; i++)
        device->keys[i].read = reads[i];
}

static inline void zyre__handle_value(zyre_device *device, const zyre__record *record) {
    char name[256];
    zyre_json_text(zyre_json_member(record->head, "key"), name, sizeof name);
    zyre__key *key = zyre__find_key(device, name);
    if (zyre_json_bool(zyre_json_member(record->head, "bytes")))
        device->config.on_problem(device, "a value of the state is ignored, because it is bytes instead of JSON");
    else if (key && key->last_write <= record->confirmed) { /* otherwise our own write is newer */
        key->version = zyre__number_of(record->head, "version");
        zyre__change(key, record->data);
    }
}

static inline void zyre__handle_request(zyre_device *device, const zyre__record *record) {
    zyre_function *function = NULL;
    for (size_t i = 0; i < device->function_count; i++)
        if (zyre__equals(zyre_json_member(record->head, "service"), device->functions[i].name))
            function = device->functions[i].function;
    char result[ZYRE_LONGEST + 1] = "null";
    if (zyre__is_binary(record))
        strcpy(result, "the arguments have NaN, bytes or arrays, but the device reads only JSON");
    bool has_result = function && !zyre__is_binary(record)
        && function(device, *record->data ? record->data : "[]", result, sizeof result);
    result[has_result ? ZYRE_LONGEST : 255] = '\0'; /* a reason must fit into a head, even if each byte is escaped */
    const char *reason = *result ? result : "no reason"; /* an empty one means that the function is unknown */
    zyre__writer out = zyre__begin(device, "answer");
    zyre__print(&out, ",\"id\":#", zyre__number_of(record->head, "id"));
    if (!has_result)
        zyre__print(&out, ",\"error\":$", function ? reason : "");
    if (!zyre__post(device, &out, has_result ? result : NULL))
        device->config.on_problem(device, "an answer is lost, because the queue for the host is full");
}

static inline void zyre__handle_shout(zyre_device *device, const zyre__record *record) {
    char sender[256];
    zyre_json_text(zyre_json_member(record->head, "name"), sender, sizeof sender);
    for (size_t i = 0; i < device->subscription_count; i++)
        if (zyre__equals(zyre_json_member(record->head, "group"), device->subscriptions[i].topic))
            device->subscriptions[i].handler(device, device->subscriptions[i].topic, sender, record->data);
}

static inline void zyre__handle(zyre_device *device, const zyre__record *record) {
    const char *type = zyre_json_member(record->head, "type");
    char why[256];
    zyre_json_text(zyre_json_member(record->head, "why"), why, sizeof why);
    if (zyre__equals(type, "shout") && zyre__is_binary(record))
        device->config.on_problem(device, "a message is skipped, because it has NaN, bytes or arrays instead of JSON");
    else if (zyre__equals(type, "shout"))
        zyre__handle_shout(device, record);
    else if (zyre__equals(type, "request"))
        zyre__handle_request(device, record);
    else if (zyre__equals(type, "value"))
        zyre__handle_value(device, record);
    else if (zyre__equals(type, "gap") || zyre__equals(type, "refused"))
        device->config.on_problem(device, why);
    device->is_loaded |= zyre__equals(type, "loaded");
    for (size_t i = 0; device->is_loaded && i < device->key_count; i++) /* not earlier: a handler may read any key */
        zyre__tell(device, &device->keys[i]);
}

/* ---- The functions for programs. If one of them returns false, device->error has the reason. ---- */
/* Talk with the host, and run handlers. A host that doesn't respond can add seconds. Don't call this in a handler. */
static inline void zyre_run(zyre_device *device, uint32_t duration_ms) {
    uint32_t start = zyre__now(device);
    for (int overtime = 0; overtime < 100;) { /* when the time is up, take up to 100 records that have arrived */
        uint32_t wait_ms = zyre__time_left(device, start, duration_ms);
        overtime += wait_ms == 0;
        if (!device->has_delivery && !zyre__poll(device, wait_ms) && overtime) return;
        if (!device->has_delivery) continue;
        device->handled = device->delivery; /* a handler that waits in zyre_call can get a new host's delivery */
        device->has_delivery = false;
        int64_t number = zyre__number_of(device->handled.head, "n");
        device->is_handling = true;
        if (number != device->last_handled) /* on a new connection, the host may repeat the last delivery */
            zyre__handle(device, &device->handled);
        device->is_handling = false;
        device->last_handled = number;
        zyre__send_ack(device);
    }
}

/* Send what is queued, and leave the cluster. */
static inline bool zyre_close(zyre_device *device, uint32_t timeout_ms) {
    int64_t last_queued = device->queue_size ? device->last_posted : 0;
    zyre__writer out = zyre__begin(device, "sleep");
    zyre__print(&out, ",\"seconds\":0");
    if (device->queue_size || device->is_open || device->had_host)
        zyre__post(device, &out, NULL);
    for (uint32_t start = zyre__now(device); device->queue_size && zyre__time_left(device, start, timeout_ms);)
        zyre__poll(device, ZYRE__STEP_MS);
    zyre__disconnect(device, NULL);
    return device->last_confirmed >= last_queued || zyre__fail(device, "not sent: no host");
}

static inline bool zyre_publish(zyre_device *device, const char *topic, const char *json) {
    zyre__writer out = zyre__begin(device, "shout");
    zyre__print(&out, ",\"group\":$", topic);
    return zyre__post(device, &out, json ? json : "null");
}

/* Topics and keys are part of the hello, so this function and zyre_follow make a connected device reconnect. */
static inline bool zyre_subscribe(zyre_device *device, const char *topic, zyre_on_message *handler) {
    if (strpbrk(topic, "*?")) return zyre__fail(device, "the client for C has no wildcards");
    if (device->subscription_count == ZYRE_MAX_SUBSCRIPTIONS) return zyre__fail(device, "too many subscriptions");
    device->subscriptions[device->subscription_count].topic = topic;
    device->subscriptions[device->subscription_count++].handler = handler;
    if (device->is_open)
        zyre__disconnect(device, NULL);
    return true;
}

static inline bool zyre_offer(zyre_device *device, const char *name, zyre_function *function) {
    if (device->function_count == ZYRE_MAX_FUNCTIONS) return zyre__fail(device, "too many functions");
    device->functions[device->function_count].name = name;
    device->functions[device->function_count++].function = function;
    return true;
}

/* Call a function with a JSON list or object of arguments. If `peer` is NULL, the host picks a node. Returns the
 * result, which stays valid until you use the device again, or NULL after a failure. */
static inline const char *zyre_call(zyre_device *device, const char *peer, const char *name, const char *arguments,
                                    uint32_t timeout_ms) {
    uint32_t start = zyre__now(device);
    /* A request is sent only once, so it bypasses the queue, and we first read on to see whether the host is gone. */
    while (zyre__time_left(device, start, timeout_ms))
        if (!zyre__poll(device, device->is_connected ? 0 : ZYRE__STEP_MS) && device->is_connected) break;
    const char *failure = device->is_connected ? "the host is lost; the function may have run" : "not sent: no host";
    int64_t id = ++device->last_posted;
    zyre__writer out = zyre__begin(device, "request");
    zyre__print(&out, ",\"n\":#,\"id\":#,\"timeout\":#", id, id, (int64_t)timeout_ms / 1000 + 1);
    zyre__print(&out, peer ? ",\"service\":$,\"peer\":$" : ",\"service\":$", name, peer);
    if (!zyre__finish(device, &out, arguments)) return NULL;
    if (device->is_connected)
        zyre__transmit(device, out.data, out.size);
    const char *head = device->incoming.head;
    while (device->is_connected && zyre__time_left(device, start, timeout_ms)) {
        if (!zyre__poll(device, ZYRE__STEP_MS)) continue;
        if (!zyre__equals(zyre_json_member(head, "type"), "answer") || zyre__number_of(head, "id") != id) continue;
        if (zyre__is_binary(&device->incoming)) {
            zyre__fail(device, "the result has NaN, bytes or arrays instead of JSON");
            return NULL;
        }
        if (!zyre_json_member(head, "error")) return *device->incoming.data ? device->incoming.data : "null";
        zyre_json_text(zyre_json_member(head, "error"), device->error, sizeof device->error);
        return NULL;
    }
    zyre__fail(device, device->is_connected ? "no answer in time" : failure);
    return NULL;
}

/* Follow a key of the group's state, which zyre_get and zyre_set require. `handler` may be NULL. */
static inline bool zyre_follow(zyre_device *device, const char *key, zyre_on_change *handler) {
    if (zyre__find_key(device, key)) return zyre__fail(device, "the key is followed already");
    if (device->key_count == ZYRE_MAX_KEYS) return zyre__fail(device, "too many keys");
    device->keys[device->key_count].name = key;
    device->keys[device->key_count++].handler = handler;
    device->is_loaded = false;
    if (device->is_open)
        zyre__disconnect(device, NULL);
    return true;
}

/* Return the value of a key, or NULL. The first call waits for a host; if it gives up, it calls on_problem. */
static inline const char *zyre_get(zyre_device *device, const char *key) {
    zyre__key *found = zyre__find_key(device, key);
    if (!found) return NULL;
    for (uint32_t start = zyre__now(device); !device->is_loaded && !*found->json; zyre_run(device, 10)) {
        if (!device->is_handling && zyre__time_left(device, start, ZYRE__LOAD_MS)) continue;
        zyre__fail(device, "the state is not known yet");
        device->config.on_problem(device, device->error);
        break;
    }
    found->read.is_valid = device->is_loaded || found->version || !*found->json; /* or else it is our first write */
    found->read.version = found->version;
    found->read.at = zyre__now(device);
    return *found->json ? found->json : NULL;
}

/* Write a key, or delete it if `json` is NULL. */
static inline bool zyre_set(zyre_device *device, const char *key, const char *json) {
    zyre__key *found = zyre__find_key(device, key);
    if (!found) return zyre__fail(device, "the key is not followed; call zyre_follow first");
    zyre__writer out = zyre__begin(device, "write");
    zyre__print(&out, ",\"group\":$,\"key\":$,\"at\":#", device->config.group, key, (int64_t)zyre__now(device));
    if (found->read.is_valid)
        zyre__print(&out, ",\"base\":#,\"read\":#", found->read.version, (int64_t)found->read.at);
    if (!zyre__post(device, &out, json)) return false;
    found->last_write = device->last_posted;
    found->read.is_valid = false;
    zyre__change(found, json ? json : "");
    zyre__tell(device, found);
    return true;
}

#ifndef ZYRE_NO_POSIX
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

static uint32_t zyre__posix_now(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint32_t)now.tv_sec * 1000 + (uint32_t)(now.tv_nsec / 1000000);
}

static uint64_t zyre__posix_random(void) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return ((uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec) ^ ((uint64_t)getpid() << 40);
}

static void zyre__posix_close(zyre_device *device) {
    if (device->socket >= 0)
        close(device->socket);
    device->socket = -1;
}

static void zyre__posix_open(zyre_device *device, int type, int level, int option) {
    device->socket = socket(AF_INET, type, 0);
    fcntl(device->socket, F_SETFL, O_NONBLOCK);
    fcntl(device->socket, F_SETFD, FD_CLOEXEC);
    setsockopt(device->socket, level, option, &(int){1}, sizeof(int));
}

static bool zyre__posix_wait(zyre_device *device, short events, uint32_t timeout_ms) {
    struct pollfd wanted = {.fd = device->socket, .events = events};
    return poll(&wanted, 1, (int)timeout_ms) > 0;
}

static void zyre__posix_broadcast(zyre_device *device, uint16_t port, const void *data, size_t size) {
    if (device->socket < 0)
        zyre__posix_open(device, SOCK_DGRAM, SOL_SOCKET, SO_BROADCAST);
    for (int i = 0; i < 2; i++) { /* the second address reaches hosts on this computer, even without a network */
        struct sockaddr_in all = {.sin_family = AF_INET, .sin_port = htons(port)};
        all.sin_addr.s_addr = inet_addr(i == 0 ? "255.255.255.255" : "127.255.255.255");
        sendto(device->socket, data, size, 0, (struct sockaddr *)&all, sizeof all);
    }
}

static const char *zyre__posix_connect(zyre_device *device, zyre_address host, const char *pin, uint32_t timeout_ms) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(host.port)};
    if (*pin) return "a key needs a platform with TLS";
    if (inet_pton(AF_INET, host.ip, &address.sin_addr) != 1) return "a host must be given by its IPv4 address";
    zyre__posix_open(device, SOCK_STREAM, IPPROTO_TCP, TCP_NODELAY);
    int error = connect(device->socket, (struct sockaddr *)&address, sizeof address) ? errno : 0;
    if (error == EINPROGRESS && zyre__posix_wait(device, POLLOUT, timeout_ms))
        getsockopt(device->socket, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    return error ? "cannot connect to the host; does 'zyre devices' run?" : NULL;
}

static long zyre__posix_send(zyre_device *device, const void *data, size_t size, uint32_t timeout_ms) {
    return zyre__posix_wait(device, POLLOUT, timeout_ms) ? send(device->socket, data, size, MSG_NOSIGNAL) : 0;
}

static long zyre__posix_receive(zyre_device *device, void *data, size_t size, zyre_address *source, uint32_t wait_ms) {
    struct sockaddr_in address = {0};
    if (!zyre__posix_wait(device, POLLIN, wait_ms)) return 0;
    long count = recvfrom(device->socket, data, size, 0, (struct sockaddr *)&address, &(socklen_t){sizeof address});
    if (source)
        inet_ntop(AF_INET, &address.sin_addr, source->ip, sizeof source->ip);
    return count > 0 ? count : -1;
}

static void zyre__posix_log(zyre_device *device, const char *problem) {
    fprintf(stderr, "%s: %s\n", device->config.name, problem);
}

static const zyre_platform zyre_posix = {zyre__posix_now, zyre__posix_random, zyre__posix_broadcast,
    zyre__posix_connect, zyre__posix_send, zyre__posix_receive, zyre__posix_close};
#endif

/* Prepare a device. It connects during zyre_run, zyre_call or zyre_close. */
static inline bool zyre_init(zyre_device *device, const zyre_config *config) {
    memset(device, 0, sizeof *device);
    device->config = *config;
    device->socket = -1;
#ifndef ZYRE_NO_POSIX
    device->config.platform = config->platform ? config->platform : &zyre_posix;
    device->config.on_problem = config->on_problem ? config->on_problem : zyre__posix_log;
#endif
    if (!config->name || !config->group || !device->config.platform || !device->config.on_problem)
        return zyre__fail(device, "the config lacks name, group, platform or on_problem");
    while (device->host_count < ZYRE_MAX_HOSTS && config->hosts[device->host_count].ip[0])
        device->host_count++;
    if (config->key && (strspn(config->key, "0123456789abcdef") != 32 || config->key[32] != '.'))
        return zyre__fail(device, "the key is not a device's key");
    if (config->key)
        memcpy(device->pin, config->key, 32);
    device->life = (int64_t)(device->config.platform->random() & INT64_MAX);
    return true;
}
#endif
