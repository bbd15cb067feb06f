#include "io/sockets/streams.h"

#include <algorithm>
#include <cerrno>

#include "io/clock.h"
#include "io/stream_socket.h"

namespace starling::io {

namespace {

constexpr int accepts_per_poll_max = 16;
constexpr int discards_per_poll_max = 16;

}  // namespace

std::expected<std::unique_ptr<SocketStreams>, std::string> SocketStreams::create(
    const TransportOptions& options, File listener, Poller& poller, TransportCounters& counters) {
  auto chunk = MappedMemory::map({.bytes = chunk_bytes});
  if (!chunk) return std::unexpected(std::move(chunk.error()));
  return std::unique_ptr<SocketStreams>(
      new SocketStreams(options, std::move(listener), poller, counters, std::move(*chunk)));
}

SocketStreams::SocketStreams(const TransportOptions& options, File listener, Poller& poller,
                             TransportCounters& counters, MappedMemory chunk)
    : listener_(std::move(listener)),
      zone_(options.zone),
      poller_(&poller),
      counters_(&counters),
      chunk_(std::move(chunk)),
      rows_({.streams_max = options.streams_max,
             .linger_max = options.linger_max,
             .long_lived_max = options.long_lived_max}),
      sockets_(rows_.size()) {
  if (!listener_.open()) return;  // only shard 0 has a listener
  poller_->add(listener_.descriptor(), {.kind = PollTag::Kind::listener}, EPOLLIN);
}

void SocketStreams::submit(std::span<const StreamOp> ops) {
  const Instant now = MonotonicClock::now();
  for (const StreamOp& op : ops) {
    rows_.submit(op, now);
    carry_out_tasks();
  }
  watch_listener();
}

std::size_t SocketStreams::deliver(std::span<const epoll_event> ready,
                                   StreamTransport::Sink& sink) {
  if (ready.empty() && rows_.idle() && !accept_pause_.active()) return 0;
  const Instant now = MonotonicClock::now();
  accept_pause_.end_if_over(now);
  std::size_t delivered = 0;
  for (const epoll_event& event : ready) {
    delivered += on_ready(PollTag::from(event.data.u64), event.events, now, sink);
  }
  delivered += rows_.deliver(now, sink);
  carry_out_tasks();
  watch_listener();
  return delivered;
}

void SocketStreams::carry_out_tasks() {
  while (const std::optional<StreamRows::Task> task = rows_.next_task()) {
    const std::size_t row = task->row;
    switch (task->kind) {
      case StreamRows::Task::Kind::connect:
        connect(row);
        break;
      case StreamRows::Task::Kind::write:
        if (!write(row)) watch(row);
        break;
      case StreamRows::Task::Kind::read:
        break;  // epoll reports further input
      case StreamRows::Task::Kind::end_output:
        ::shutdown(sockets_[row].descriptor(), SHUT_WR);
        break;
      case StreamRows::Task::Kind::keep_alive:
        keep_alive(sockets_[row]);
        break;
      case StreamRows::Task::Kind::close_socket:
        poller_->remove(sockets_[row].descriptor());
        sockets_[row].close();
        rows_.free(row);
        break;
    }
  }
}

void SocketStreams::connect(std::size_t row) {
  SocketAddress address;
  auto socket = open_stream_socket(rows_[row].peer, zone_, SOCK_NONBLOCK, address);
  if (!socket) return rows_.failed(row, socket.error());
  sockets_[row] = std::move(*socket);
  count(counters_->streams_dialled);
  const int descriptor = sockets_[row].descriptor();
  const bool begun =
      ::connect(descriptor, address.get(), address.bytes) == 0 || errno == EINPROGRESS;
  if (!begun || !poller_->add(descriptor, tag(row), EPOLLOUT)) rows_.failed(row, errno);
}

bool SocketStreams::write(std::size_t row) {
  while (!rows_[row].unwritten.empty()) {
    const Bytes rest = rows_[row].unwritten;
    const ssize_t sent =
        ::send(sockets_[row].descriptor(), rest.data(), rest.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent >= 0) {
      rows_.wrote(row, static_cast<std::size_t>(sent));
    } else if (errno == EAGAIN) {
      return false;
    } else if (errno != EINTR) {
      rows_.failed(row, errno);
    }
  }
  return true;
}

std::size_t SocketStreams::on_ready(PollTag tag, std::uint32_t events, Instant now,
                                    StreamTransport::Sink& sink) {
  if (tag.kind == PollTag::Kind::listener) {
    accept_peers(now);
    return 0;
  }
  const std::size_t row = tag.slot;
  const StreamRows::Stream& stream = rows_[row];
  if (stream.serial != tag.serial) return 0;  // stale event for an earlier stream in this row
  if (stream.phase == StreamRows::Phase::connecting) {
    finish_connect(row);
    return 0;
  }
  if (stream.phase == StreamRows::Phase::detached) {
    discard(row);
    return 0;
  }
  if ((events & EPOLLOUT) != 0 && !stream.unwritten.empty() && write(row)) watch(row);
  // recv() does not report a reset that follows a FIN.
  if (stream.peer_ended && (events & EPOLLERR) != 0) rows_.failed(row, EPIPE);
  constexpr std::uint32_t input = EPOLLIN | EPOLLRDHUP | EPOLLHUP | EPOLLERR;
  return (events & input) != 0 ? read(row, now, sink) : 0;
}

void SocketStreams::accept_peers(Instant now) {
  for (int i = 0; i < accepts_per_poll_max && rows_.space() > 0; ++i) {
    SocketAddress address;
    address.bytes = sizeof address.storage;
    File socket(::accept4(listener_.descriptor(), address.get(), &address.bytes,
                          SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!socket.open()) {
      if (errno == EAGAIN) return;
      if (!accept_pause_.failed(errno, now)) continue;  // only this connection failed
      return count(counters_->accept_failed);
    }
    accept_pause_.succeeded();
    const std::optional<std::size_t> row = rows_.accepted(to_endpoint(address.storage));
    if (!row) return count(counters_->accept_failed);
    disable_nagle(socket);
    sockets_[*row] = std::move(socket);
    count(counters_->streams_accepted);
    if (!poller_->add(sockets_[*row].descriptor(), tag(*row), EPOLLIN | EPOLLRDHUP)) {
      rows_.failed(*row, errno);
    }
  }
}

void SocketStreams::finish_connect(std::size_t row) {
  int error_number = 0;
  socklen_t bytes = sizeof error_number;
  ::getsockopt(sockets_[row].descriptor(), SOL_SOCKET, SO_ERROR, &error_number, &bytes);
  if (error_number != 0) return rows_.failed(row, error_number);
  rows_.connected(row);
  watch(row);
}

std::size_t SocketStreams::read(std::size_t row, Instant now, StreamTransport::Sink& sink) {
  const MutableBytes buffer = chunk_.bytes();
  const ssize_t got =
      ::recv(sockets_[row].descriptor(), buffer.data(), buffer.size(), MSG_DONTWAIT);
  if (got > 0) {
    // Deliver immediately, because the next stream reads into the same buffer.
    rows_.received(row, buffer.first(static_cast<std::size_t>(got)));
    return rows_.report(row, now, sink);
  }
  if (got == 0) {
    rows_.peer_ended(row);
    watch(row);
  } else if (errno != EAGAIN && errno != EINTR) {
    rows_.failed(row, errno);
  }
  return 0;
}

void SocketStreams::discard(std::size_t row) {
  const MutableBytes buffer = chunk_.bytes();
  for (int i = 0; i < discards_per_poll_max; ++i) {
    const ssize_t got =
        ::recv(sockets_[row].descriptor(), buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (got > 0) continue;
    if (got == 0 || (errno != EAGAIN && errno != EINTR)) rows_.peer_ended(row);
    return;
  }
}

PollTag SocketStreams::tag(std::size_t row) const {
  return {PollTag::Kind::stream, static_cast<std::uint16_t>(row), rows_[row].serial};
}

void SocketStreams::watch(std::size_t row) {
  std::uint32_t events = 0;
  // After the peer's FIN the socket is always readable, so stop polling it for input.
  if (!rows_[row].peer_ended) events |= EPOLLIN | EPOLLRDHUP;
  if (!rows_[row].unwritten.empty()) events |= EPOLLOUT;
  poller_->change(sockets_[row].descriptor(), tag(row), events);
}

// Polls the listener only while a row and a descriptor are available. At other times, new
// connections wait in the kernel's backlog.
void SocketStreams::watch_listener() {
  const bool should_accept = rows_.space() > 0 && !accept_pause_.active();
  if (should_accept == accepting_ || !listener_.open()) return;
  accepting_ = should_accept;
  poller_->change(listener_.descriptor(), {.kind = PollTag::Kind::listener},
                  should_accept ? EPOLLIN : 0u);
}

}  // namespace starling::io
