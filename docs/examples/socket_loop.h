/* Drives a polled node with kernel sockets and poll(2): UDP for datagrams, and optionally TCP for
 * streams. An appliance replaces these calls with those of its own network stack.
 * Define _GNU_SOURCE before the first include. */
#pragma once

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <starling/starling.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { BURST = 64, TX_BYTES = 2048, RX_BYTES = 65536, STREAMS_MAX = 256 };

typedef struct {
  int open, fd, connecting, peer_ended;
  int error; /* an errno value that is not yet reported */
  uint32_t id;
  const char* unwritten; /* the rest of the current write, or NULL */
  size_t unwritten_bytes;
  uint64_t finish_by_ns; /* after STARLING_STREAM_FINISH: the time to give up on the peer */
} loop_stream;

/* Has 4 MiB of buffers, so give it static storage. */
typedef struct {
  starling_node* node;
  int udp, listener;
  uint32_t accepted;
  loop_stream streams[STREAMS_MAX];
  char in[BURST][RX_BYTES], out[BURST][TX_BYTES];
} socket_loop;

static void fail(const char* what, const char* why) {
  fprintf(stderr, "%s: %s\n", what, why);
  exit(1);
}

static uint64_t now_ns(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

/* A dual-stack IPv6 socket uses the same IPv4-mapped addresses as starling. */
static int new_socket(int type) {
  const int fd = socket(AF_INET6, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return fd;
  setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
  if (type == SOCK_STREAM) {
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  }
  return fd;
}

static struct sockaddr_in6 to_socket(const starling_address* address) {
  struct sockaddr_in6 out = {.sin6_family = AF_INET6, .sin6_port = htons(address->port)};
  memcpy(&out.sin6_addr, address->ip, 16);
  return out;
}

static starling_address from_socket(const struct sockaddr_in6* address) {
  starling_address out = {.port = ntohs(address->sin6_port)};
  memcpy(out.ip, &address->sin6_addr, 16);
  return out;
}

/* ---- Stream operations: from the node to the sockets --------------------------------------- */

static loop_stream* unused_stream(socket_loop* loop) {
  for (size_t i = 0; i < STREAMS_MAX; ++i) {
    if (!loop->streams[i].open) return &loop->streams[i];
  }
  fputs("connection dropped: raise STREAMS_MAX\n", stderr);
  return NULL;
}

static void close_stream(loop_stream* stream) {
  if (stream->fd >= 0) close(stream->fd);
  *stream = (loop_stream){0};
}

static void connect_stream(socket_loop* loop, const starling_stream_op* op) {
  loop_stream* stream = unused_stream(loop);
  if (!stream) return; /* the node's timeout ends the attempt */
  const struct sockaddr_in6 to = to_socket(&op->to);
  const int fd = new_socket(SOCK_STREAM);
  *stream = (loop_stream){.open = 1, .fd = fd, .connecting = 1, .id = op->stream};
  if (fd < 0 || (connect(fd, (const struct sockaddr*)&to, sizeof to) && errno != EINPROGRESS)) {
    stream->error = errno;
  }
}

static void perform_stream_ops(socket_loop* loop) {
  starling_stream_op op;
  while (starling_next_stream_op(loop->node, &op) == 1) {
    if (op.action == STARLING_STREAM_CONNECT) connect_stream(loop, &op);
    for (loop_stream* stream = loop->streams; stream < loop->streams + STREAMS_MAX; ++stream) {
      if (!stream->open || stream->id != op.stream) continue;
      if (op.action == STARLING_STREAM_WRITE) {
        stream->unwritten = op.bytes;
        stream->unwritten_bytes = op.length;
      } else if (op.action == STARLING_STREAM_FINISH) {
        stream->finish_by_ns = now_ns() + 1000000000u;
        if (!stream->unwritten) shutdown(stream->fd, SHUT_WR);
      } else if (op.action == STARLING_STREAM_CLOSE) {
        close_stream(stream);
      }
    }
  }
}

/* ---- Datagrams ----------------------------------------------------------------------------- */

/* Passes waiting datagrams to the node, runs its timers, and sends its datagrams. */
static void poll_node(socket_loop* loop) {
  starling_rx rx[BURST];
  size_t count = 0;
  for (; count < BURST; ++count) {
    struct sockaddr_in6 from = {0};
    socklen_t size = sizeof from;
    char* bytes = loop->in[count];
    const ssize_t length = recvfrom(loop->udp, bytes, RX_BYTES, 0, (struct sockaddr*)&from, &size);
    if (length < 0) break;
    rx[count] = (starling_rx){.from = from_socket(&from), .bytes = bytes, .length = (size_t)length};
  }
  starling_tx tx[BURST];
  for (size_t i = 0; i < BURST; ++i) {
    tx[i] = (starling_tx){.buffer = loop->out[i], .capacity = TX_BYTES};
  }
  size_t done = 0;
  do {
    starling_poll_result result;
    if (starling_poll(loop->node, 0, now_ns(), rx + done, count - done, tx, BURST, &result) < 0) {
      fail("starling_poll", starling_last_error());
    }
    for (size_t i = 0; i < result.tx_count; ++i) {
      const struct sockaddr_in6 to = to_socket(&tx[i].to);
      sendto(loop->udp, tx[i].buffer, tx[i].length, 0, (const struct sockaddr*)&to, sizeof to);
    }
    perform_stream_ops(loop);
    done += result.rx_consumed;
  } while (done < count);
}

/* ---- Stream events: from the sockets to the node ------------------------------------------- */

static void report(socket_loop* loop, loop_stream* stream, starling_stream_event event) {
  event.stream = stream->id;
  while (starling_on_stream(loop->node, now_ns(), &event) == STARLING_EBUSY) {
    perform_stream_ops(loop);
    poll_node(loop);
    if (!stream->open || stream->id != event.stream) return; /* the node has closed it */
  }
  if (event.change == STARLING_STREAM_CLOSED || event.change == STARLING_STREAM_FAILED) {
    close_stream(stream);
  }
  perform_stream_ops(loop);
}

static void accept_stream(socket_loop* loop) {
  struct sockaddr_in6 from = {0};
  socklen_t size = sizeof from;
  const int fd =
      accept4(loop->listener, (struct sockaddr*)&from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd < 0) return;
  loop_stream* stream = unused_stream(loop);
  if (!stream) {
    close(fd);
    return;
  }
  *stream = (loop_stream){.open = 1, .fd = fd, .id = 1u << 31 | loop->accepted++};
  report(loop, stream,
         (starling_stream_event){.change = STARLING_STREAM_ACCEPTED, .peer = from_socket(&from)});
}

/* Reports at most one event for `stream`. `ready` is its result from poll(2). */
static void serve_stream(socket_loop* loop, loop_stream* stream, int ready) {
  char bytes[16384];
  starling_stream_event event = {.bytes = bytes, .error_number = stream->error};
  if (stream->error) {
    event.change = STARLING_STREAM_FAILED;
  } else if (stream->finish_by_ns && now_ns() >= stream->finish_by_ns) {
    event.change = STARLING_STREAM_CLOSED;
  } else if (stream->peer_ended && !starling_stream_owes_response(loop->node, stream->id)) {
    event.change = STARLING_STREAM_CLOSED;
  } else if (!ready) {
    return;
  } else if (stream->connecting) {
    stream->connecting = 0;
    getsockopt(stream->fd, SOL_SOCKET, SO_ERROR, &event.error_number, &(socklen_t){sizeof(int)});
    event.change = event.error_number ? STARLING_STREAM_FAILED : STARLING_STREAM_CONNECTED;
  } else if (stream->unwritten && (ready & POLLOUT)) {
    const ssize_t sent = send(stream->fd, stream->unwritten, stream->unwritten_bytes, MSG_NOSIGNAL);
    if (sent < 0 && errno != EAGAIN) stream->error = errno;
    if (sent < 0) return;
    stream->unwritten += sent;
    stream->unwritten_bytes -= (size_t)sent;
    if (stream->unwritten_bytes > 0) return;
    stream->unwritten = NULL;
    if (stream->finish_by_ns) shutdown(stream->fd, SHUT_WR);
    event.change = STARLING_STREAM_WRITTEN;
  } else {
    const ssize_t length = recv(stream->fd, bytes, sizeof bytes, 0);
    if (length < 0 && errno != EAGAIN) stream->error = errno;
    if (length < 0) return;
    stream->peer_ended = length == 0;
    if (stream->peer_ended && starling_stream_owes_response(loop->node, stream->id)) return;
    event.length = (size_t)length;
    event.change = length > 0 ? STARLING_STREAM_READABLE : STARLING_STREAM_CLOSED;
  }
  report(loop, stream, event);
}

/* ---- Interface ----------------------------------------------------------------------------- */

/* Binds the advertised address of `node`, for TCP too unless `tcp` is 0. Exits on failure. */
static void loop_open(socket_loop* loop, starling_node* node, int tcp) {
  starling_address address;
  starling_local_address(node, &address);
  const struct sockaddr_in6 here = to_socket(&address);
  const struct sockaddr* name = (const struct sockaddr*)&here;
  loop->node = node;
  loop->udp = new_socket(SOCK_DGRAM);
  loop->listener = tcp ? new_socket(SOCK_STREAM) : -1;
  if (bind(loop->udp, name, sizeof here) ||
      (tcp && (bind(loop->listener, name, sizeof here) || listen(loop->listener, SOMAXCONN)))) {
    fail("cannot bind the advertised address", strerror(errno));
  }
}

/* Waits for a socket, for the node's deadline or for input on `other_fd`, which may be -1. Then
   polls the node. Drain starling_next_event() after each call. */
static void loop_step(socket_loop* loop, int other_fd) {
  struct pollfd fds[3 + STREAMS_MAX] = {
      {loop->listener, POLLIN, 0}, {loop->udp, POLLIN, 0}, {other_fd, POLLIN, 0}};
  uint32_t ids[STREAMS_MAX];
  uint64_t deadline = starling_deadline(loop->node);
  for (size_t i = 0; i < STREAMS_MAX; ++i) {
    const loop_stream* stream = &loop->streams[i];
    ids[i] = stream->id;
    fds[3 + i].fd = stream->open ? stream->fd : -1;
    fds[3 + i].events = stream->connecting || stream->unwritten ? POLLIN | POLLOUT : POLLIN;
    if (stream->finish_by_ns && stream->finish_by_ns < deadline) deadline = stream->finish_by_ns;
    if (stream->error) deadline = 0;
    if (!stream->peer_ended) continue;
    fds[3 + i].events = POLLOUT; /* the socket stays readable */
    if (!stream->unwritten) fds[3 + i].fd = -1;
    if (!starling_stream_owes_response(loop->node, stream->id)) deadline = 0;
  }
  const uint64_t now = now_ns();
  const uint64_t wait_ms = deadline > now ? (deadline - now) / 1000000u + 1 : 0;
  poll(fds, 3 + STREAMS_MAX, wait_ms < 1000 ? (int)wait_ms : 1000);

  for (size_t i = 0; i < STREAMS_MAX; ++i) {
    /* An earlier report may have closed this stream, or replaced it with a new one. */
    loop_stream* stream = &loop->streams[i];
    if (stream->open && stream->id == ids[i]) serve_stream(loop, stream, fds[3 + i].revents);
  }
  if (fds[0].revents) accept_stream(loop);
  poll_node(loop);
}
