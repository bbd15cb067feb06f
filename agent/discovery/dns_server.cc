#include "agent/discovery/dns_server.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include <netinet/in.h>
#include <sys/socket.h>

#include "agent/base/dns/addresses.h"
#include "core/base/endpoint.h"
#include "io/address.h"
#include "io/bind.h"
#include "io/errno_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t question_bytes_max = 1024;
constexpr std::size_t length_bytes = 2;  // before each message of a stream
constexpr std::size_t packets_per_poll = 64;
// Time limit for handling UDP questions in one loop iteration. One long answer can use it up.
constexpr Duration packets_time_max = std::chrono::milliseconds(2);
// UDP answer limits. For remote clients: a size that avoids fragmentation on any network. For
// loopback: the maximum UDP payload.
constexpr std::size_t remote_bytes_max = 1232, loopback_bytes_max = 65'507;
constexpr Duration check_interval = std::chrono::seconds(1);

bool is_this_machine(const IpAddress& address) {
  const IpAddress plain = unmapped(address);
  const Bytes raw = plain.bytes();
  if (raw.size() == 4) return raw[0] == std::byte{127};
  constexpr std::array<std::byte, 16> one{
      {{}, {}, {}, {}, {}, {}, {}, {}, {}, {}, {}, {}, {}, {}, {}, std::byte{1}}};
  return equal(raw, one);
}

std::expected<io::File, std::string> open_packets(const Endpoint& endpoint, io::Zone zone) {
  const auto failed = [&](std::string_view call) {
    return std::unexpected("listen udp " + format_endpoint(endpoint) + ": " + std::string(call) +
                           ": " + io::errno_text(errno));
  };
  const int family = io::listen_family(endpoint.address);
  io::File socket(::socket(family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!socket.open()) return failed("socket");
  // On a multihomed machine, the answer must come from the address that received the question.
  const int on = 1;
  if (family == AF_INET) {
    setsockopt(socket.descriptor(), IPPROTO_IP, IP_PKTINFO, &on, sizeof on);
  } else {
    setsockopt(socket.descriptor(), IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof on);
  }
  if (!io::bind_socket(socket, family, {endpoint, zone})) return failed("bind");
  return socket;
}

// A received packet, with the addressing needed to answer from the same local address.
class Packet {
 public:
  // Returns 0 or an errno.
  int receive(int socket) {
    sender_.bytes = sizeof sender_.storage;
    part_ = {.iov_base = buffer_.data(), .iov_len = buffer_.size()};
    message_ = {};
    message_.msg_name = sender_.get();
    message_.msg_namelen = sender_.bytes;
    message_.msg_iov = &part_;
    message_.msg_iovlen = 1;
    message_.msg_control = control_.data();
    message_.msg_controllen = control_.size();
    const ssize_t count = recvmsg(socket, &message_, 0);
    if (count < 0) return errno;
    bytes_ = (message_.msg_flags & MSG_TRUNC) != 0 ? 0 : static_cast<std::size_t>(count);
    return 0;
  }
  Bytes bytes() const { return Bytes(buffer_).first(bytes_); }
  IpAddress from() const { return io::to_endpoint(sender_.storage).address; }
  void answer(int socket, std::vector<std::byte>& bytes) {
    part_ = {.iov_base = bytes.data(), .iov_len = bytes.size()};
    message_.msg_flags = 0;
    // Let routing choose the outgoing interface, unless the source is valid on one link only.
    for (cmsghdr* each = CMSG_FIRSTHDR(&message_); each != nullptr;
         each = CMSG_NXTHDR(&message_, each)) {
      if (each->cmsg_level == IPPROTO_IP && each->cmsg_type == IP_PKTINFO) {
        reinterpret_cast<in_pktinfo*>(CMSG_DATA(each))->ipi_ifindex = 0;
      } else if (each->cmsg_level == IPPROTO_IPV6 && each->cmsg_type == IPV6_PKTINFO) {
        auto* const local = reinterpret_cast<in6_pktinfo*>(CMSG_DATA(each));
        const IpAddress source(std::as_bytes(std::span(&local->ipi6_addr, 1)));
        if (!io::is_link_local(source)) local->ipi6_ifindex = 0;
      }
    }
    static_cast<void>(sendmsg(socket, &message_, MSG_DONTWAIT));  // the client retries on loss
  }

 private:
  std::array<std::byte, question_bytes_max> buffer_;
  std::size_t bytes_ = 0;
  io::SocketAddress sender_;
  iovec part_{};
  msghdr message_{};
  alignas(cmsghdr) std::array<std::byte, 128> control_;
};

// Returns the announced length of the next TCP question, or 0 if the prefix is incomplete.
std::size_t announced_bytes(Bytes received) {
  if (received.size() < length_bytes) return 0;
  return std::to_integer<std::size_t>(received[0]) << 8 | std::to_integer<std::size_t>(received[1]);
}

// Returns the size of the next question including its prefix, or 0 if it is incomplete.
std::size_t whole_question(Bytes received) {
  const std::size_t bytes = length_bytes + announced_bytes(received);
  return received.size() >= bytes ? bytes : 0;
}

}  // namespace

std::expected<std::unique_ptr<DnsServer>, std::string> DnsServer::listen(const std::string& address,
                                                                         EventLoop& loop, Log& log,
                                                                         DnsAnswers& answers,
                                                                         const Options& options) {
  if (!unix_path_of(address).empty()) {
    return std::unexpected("listen udp: " + address + " is not host:port");
  }
  auto listen_socket = ListenSocket::open(address);
  if (!listen_socket) return std::unexpected(listen_socket.error());
  auto packets = open_packets(listen_socket->bound(), zone_of(address));
  if (!packets) return std::unexpected(packets.error());
  return std::unique_ptr<DnsServer>(
      new DnsServer(loop, log, answers, options, std::move(*listen_socket), std::move(*packets)));
}

DnsServer::DnsServer(EventLoop& loop, Log& log, DnsAnswers& answers, const Options& options,
                     ListenSocket listen_socket, io::File packets)
    : loop_(loop),
      log_(log),
      answers_(answers),
      options_(options),
      acceptor_(loop, log, std::move(listen_socket), {"agent.dns", "dns-accept-failed"},
                [this](ListenSocket::Connection connection) { on_accept(std::move(connection)); }),
      packets_(std::make_shared<io::File>(std::move(packets))) {
  loop_.watch(packets_->descriptor(), POLLIN, [this](short) { on_packets(); });
}

DnsServer::~DnsServer() {
  loop_.cancel(check_timer_);
  loop_.forget(packets_->descriptor());
  for (const auto& [descriptor, stream] : streams_) loop_.forget(descriptor);
}

bool DnsServer::is_trusted(const IpAddress& from) const {
  return options_.trust_loopback && is_this_machine(from);
}

bool DnsServer::is_rate_limited(const IpAddress& from) {
  if (is_trusted(from)) return false;
  const Instant now = EventLoop::now();
  if (now - second_ >= std::chrono::seconds(1)) {
    second_ = now;
    answered_.fill(0);
  }
  // A reflection attack can spoof every address of its victim's network, so count per /24 or /56.
  const IpAddress plain = unmapped(from);
  const Bytes raw = plain.bytes();
  const std::string_view source = as_text(raw).substr(0, raw.size() == 4 ? 3 : 7);
  return ++answered_[key_.of(source) % answered_.size()] > options_.answers_per_second;
}

void DnsServer::answer(Bytes question, const DnsAnswers::Requester& requester, Done done) {
  if (options_.forwarder != nullptr && *options_.forwarder)
    return (*options_.forwarder)(question, requester, std::move(done));
  done(answers_.answer(question, requester));
}

void DnsServer::on_packets() {
  const Instant until = EventLoop::now() + packets_time_max;
  for (std::size_t i = 0; i < packets_per_poll && EventLoop::now() < until; ++i) {
    const auto packet = std::make_shared<Packet>();
    if (packet->receive(packets_->descriptor()) != 0) return;
    const IpAddress from = packet->from();
    answer(packet->bytes(),
           {.address = from,
            .bytes_max = is_trusted(from) ? loopback_bytes_max : remote_bytes_max,
            .refer_to_stream = is_rate_limited(from)},
           [packet, weak = std::weak_ptr(packets_)](std::vector<std::byte> bytes) {
             if (const auto socket = weak.lock(); socket && !bytes.empty())
               packet->answer(socket->descriptor(), bytes);
           });
  }
}

void DnsServer::on_accept(ListenSocket::Connection connection) {
  if (streams_.size() >= options_.streams_max) {
    const auto quietest = std::ranges::min_element(
        streams_, {}, [](const auto& stream) { return stream.second.since; });
    drop(quietest->first);
    log_.count_limit("dns_streams");
  }
  const int descriptor = connection.socket.descriptor();
  loop_.watch(descriptor, POLLIN,
              [this, descriptor](short events) { on_stream(descriptor, events); });
  streams_.emplace(descriptor, Stream{.socket = std::move(connection.socket),
                                      .from = connection.from,
                                      .since = EventLoop::now(),
                                      .received = {},
                                      .to_send = {}});
  if (check_timer_ == 0) check_timer_ = loop_.after(check_interval, [this] { check_streams(); });
}

void DnsServer::on_stream(int descriptor, short events) {
  const auto at = streams_.find(descriptor);
  if (at == streams_.end()) return;
  Stream& stream = at->second;
  bool alive = (events & (POLLERR | POLLHUP)) == 0;
  if (alive && (events & POLLIN) != 0) alive = read_from(stream);
  if (alive && stream.to_send.empty()) answer_next(stream);
  if (alive && stream.awaits_answer) return loop_.change(descriptor, 0);
  if (alive) alive = write_to(stream);
  // Answer one question per loop iteration, so that other clients are not starved.
  const bool busy = !stream.to_send.empty() || whole_question(stream.received) != 0;
  if (!alive || (stream.ended && !busy)) return drop(descriptor);
  loop_.change(descriptor, busy ? POLLOUT : POLLIN);
}

bool DnsServer::read_from(Stream& stream) {
  std::array<std::byte, length_bytes + question_bytes_max> buffer;
  const ssize_t count = recv(stream.socket.descriptor(), buffer.data(), buffer.size(), 0);
  if (count < 0) return errno == EAGAIN || errno == EINTR;
  stream.ended = count == 0;
  stream.received.insert(stream.received.end(), buffer.begin(), buffer.begin() + count);
  return announced_bytes(stream.received) <= question_bytes_max;
}

void DnsServer::answer_next(Stream& stream) {
  const std::size_t bytes = whole_question(stream.received);
  if (bytes == 0 || stream.awaits_answer) return;
  stream.awaits_answer = std::make_shared<bool>();
  answer(
      Bytes(stream.received).first(bytes).subspan(length_bytes),
      {.address = stream.from, .stream = true},
      [this, &stream, weak = std::weak_ptr(stream.awaits_answer)](std::vector<std::byte> message) {
        if (weak.expired()) return;
        stream.awaits_answer = nullptr;
        loop_.change(stream.socket.descriptor(), POLLOUT);
        if (message.empty()) return;
        stream.to_send = {std::byte(message.size() >> 8), std::byte(message.size() & 0xff)};
        stream.to_send.insert(stream.to_send.end(), message.begin(), message.end());
      });
  stream.since = EventLoop::now();
  stream.received.erase(stream.received.begin(),
                        stream.received.begin() + static_cast<std::ptrdiff_t>(bytes));
}

bool DnsServer::write_to(Stream& stream) {
  while (stream.sent < stream.to_send.size()) {
    const ssize_t count = send(stream.socket.descriptor(), stream.to_send.data() + stream.sent,
                               stream.to_send.size() - stream.sent, MSG_NOSIGNAL);
    if (count < 0) return errno == EAGAIN || errno == EINTR;
    stream.sent += static_cast<std::size_t>(count);
  }
  stream.to_send.clear();
  stream.sent = 0;
  return true;
}

void DnsServer::drop(int descriptor) {
  loop_.forget(descriptor);
  streams_.erase(descriptor);
}

void DnsServer::check_streams() {
  check_timer_ = 0;
  const Instant now = EventLoop::now();
  std::vector<int> quiet;
  for (const auto& [descriptor, stream] : streams_) {
    if (now - stream.since > options_.quiet_time_max) quiet.push_back(descriptor);
  }
  for (const int descriptor : quiet) drop(descriptor);
  if (!streams_.empty()) {
    check_timer_ = loop_.after(check_interval, [this] { check_streams(); });
  }
}

}  // namespace starling::agent
