#include "agent/status/stats_sink.h"

#include <cerrno>
#include <utility>

#include <sys/socket.h>

#include "io/address.h"
#include "io/errno_text.h"

namespace starling::agent {

StatsSink::StatsSink(EventLoop& loop, Resolver& resolver, Log& log, Options options)
    : loop_(loop), resolver_(resolver), log_(log), options_(std::move(options)) {
  resolve_address();
}

StatsSink::~StatsSink() {
  *alive_ = false;
  if (flush_timer_ != 0) {
    loop_.cancel(flush_timer_);
    flush();  // send the remaining lines
  }
  loop_.cancel(retry_timer_);
  if (socket_.open()) loop_.forget(socket_.descriptor());
}

void StatsSink::resolve_address() {
  resolver_.resolve(options_.address, default_port,
                    [this, alive = alive_](const Resolver::Answer& answer) {
                      if (!*alive) return;
                      if (!answer) return failed(answer.error());
                      connect(answer->endpoints[attempts_++ % answer->endpoints.size()]);
                    });
}

void StatsSink::connect(const Endpoint& endpoint) {
  const int family = io::family_of(endpoint.address);
  io::SocketAddress address;
  const int kind = options_.kind == Kind::statsd ? SOCK_DGRAM : SOCK_STREAM;
  socket_ = io::File(socket(family, kind | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!socket_.open() || !io::to_socket_address(endpoint, family, io::Zone::none, address)) {
    return failed("cannot open a socket for this address");
  }
  if (::connect(socket_.descriptor(), address.get(), address.bytes) == 0) {
    connected_ = true;
    if (options_.kind == Kind::statsd) return;
  } else if (errno != EINPROGRESS) {
    return failed(io::errno_text(errno));
  }
  // A statsite server never sends data, so a readable socket means that the connection has closed.
  loop_.watch(socket_.descriptor(), POLLIN | POLLOUT, [this](short events) {
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(socket_.descriptor(), SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) return failed(io::errno_text(error));
    char unused = 0;
    if ((events & POLLIN) != 0 && recv(socket_.descriptor(), &unused, 1, 0) == 0) {
      return failed("closed by the server");
    }
    connected_ = true;
    loop_.change(socket_.descriptor(), POLLIN);
    if ((events & POLLOUT) != 0) send_stream();
  });
}

void StatsSink::failed(std::string_view why) {
  log_.err("agent: Failed to send metrics: address={} error={}", options_.address, why);
  connected_ = false;
  // The next connection must start with a complete line.
  if (std::exchange(partial_line_, false)) lines_.erase(0, lines_.find('\n') + 1);
  if (socket_.open()) {
    loop_.forget(socket_.descriptor());
    socket_.close();
  }
  loop_.cancel(retry_timer_);
  retry_timer_ = loop_.after(options_.retry_interval, [this] {
    retry_timer_ = 0;
    resolve_address();
  });
}

void StatsSink::add(std::string_view line) {
  if (lines_.size() + line.size() > lines_bytes_max) {
    ++dropped_;
    log_.count_limit("statsd_buffer");
    return;
  }
  lines_ += line;
  if (flush_timer_ != 0) return;
  flush_timer_ = loop_.after(options_.flush_interval, [this] {
    flush_timer_ = 0;
    flush();
  });
}

void StatsSink::flush() {
  if (!connected_) return;  // the lines are sent by a later flush, once connected
  if (options_.kind == Kind::statsd) {
    send_packets();
  } else {
    send_stream();
  }
}

void StatsSink::send_packets() {
  std::string_view rest = lines_;
  while (!rest.empty()) {
    // Fill the packet with whole lines. An oversized line is sent in a packet of its own.
    std::size_t bytes = rest.find('\n') + 1;
    for (std::size_t end = bytes; end != 0 && end <= packet_bytes_max;
         end = rest.find('\n', bytes) + 1) {
      bytes = end;
      if (bytes == rest.size()) break;
    }
    const std::string_view packet = rest.substr(0, bytes);
    // Keep sending while the server is down, because UDP gives no signal when it is back up.
    // ECONNREFUSED refers to an earlier packet and means that this one was not sent, so retry once.
    const auto send_once = [&] {
      return send(socket_.descriptor(), packet.data(), packet.size(), MSG_NOSIGNAL) >= 0;
    };
    if (!send_once() && (errno != ECONNREFUSED || !send_once())) ++dropped_;
    rest.remove_prefix(packet.size());
  }
  lines_.clear();
}

void StatsSink::send_stream() {
  while (!lines_.empty()) {
    const ssize_t count = send(socket_.descriptor(), lines_.data(), lines_.size(), MSG_NOSIGNAL);
    if (count < 0 && errno == EAGAIN) {
      return loop_.change(socket_.descriptor(), POLLIN | POLLOUT);
    }
    if (count < 0) return failed(io::errno_text(errno));
    partial_line_ = lines_[static_cast<std::size_t>(count) - 1] != '\n';
    lines_.erase(0, static_cast<std::size_t>(count));
  }
}

}  // namespace starling::agent
