#include "agent/inspect/client.h"

#include <sys/random.h>
#include <sys/socket.h>

#include <cerrno>
#include <utility>

#include "agent/base/random_seed.h"
#include "agent/inspect/response.h"
#include "io/address.h"
#include "io/errno_text.h"
#include "io/file.h"

namespace starling::agent::inspect {
namespace {

// memberlist can be configured to send no ack to a source without a name.
constexpr std::string_view ping_source_name = "starling-inspect";
constexpr Duration half_close_time = std::chrono::seconds(1);
constexpr const char* no_response_text =
    "no response within -timeout: the peer accepted the connection, but it is stalled or this is "
    "not a gossip port.";

std::string socket_error(int error) {
  if (error == ECONNREFUSED)
    return "connection refused: the member is down, or this is not its gossip port.";
  return "cannot send the request: " + std::string(io::errno_text(error)) + ".";
}

bool is_ack_for(Bytes message, SequenceNumber sequence) {
  if (message[0] != static_cast<std::byte>(MessageType::ack)) return false;
  Scratch scratch;
  const auto ack = decode_ack(message.subspan(1), scratch);
  return ack && ack->sequence == sequence;
}

}  // namespace

struct Client::Exchange {
  bool udp() const { return request.kind == Kind::udp_ping; }

  Request request;
  SequenceNumber sequence{static_cast<std::uint32_t>(random_seed())};
  io::SocketAddress address;
  io::File socket;
  std::unique_ptr<ResponseReader> reader;  // TCP only
  std::optional<Instant> sent;
  bool half_closed = false;
  EventLoop::TimerId timer = 0;
};

Client::Client(EventLoop& loop, const Options& options)
    : loop_(loop),
      options_(options),
      policy_{.label = {.label = options_.label}, .compress = false},
      cipher_(options.keyring),
      buffer_(64U << 10),
      workspace_(EnvelopeDecoder::workspace_bytes({})),
      decoder_({}, workspace_) {}

Client::~Client() {
  loop_.cancel(timer_);
  while (!in_flight_.empty()) release(in_flight_.front());
}

void Client::read_view(const Endpoint& peer, std::function<void(View)> done) {
  const auto deliver = [peer, done](Exchange& exchange, const PingResult& result) {
    View view = result ? exchange.reader->take_view() : View{};
    view.address = io::to_text(peer);
    if (!result) {
      const std::string advice = port_advice(peer.port);
      view.error = result.error() + (advice.empty() ? "" : " ") + advice;
    }
    done(std::move(view));
  };
  queue_.push_front({Kind::view, peer, deliver});
  schedule();
}

// TCP is first because its response carries the cluster time. A starling peer would record the
// source of a datagram without a time as a Serf endpoint.
void Client::ping(const Endpoint& peer, std::function<void(const Reachability&)> done) {
  const auto then_udp = [this, peer, done](Exchange&, const PingResult& tcp) {
    const auto deliver = [tcp, done](Exchange&, const PingResult& udp) { done({udp, tcp}); };
    queue_.push_front({Kind::udp_ping, peer, deliver});
  };
  queue_.push_back({Kind::tcp_ping, peer, then_udp});
  schedule();
}

void Client::schedule() {
  if (timer_ != 0 || queue_.empty() || in_flight_.size() >= in_flight_max) return;
  timer_ = loop_.at(next_start_, [this] {
    timer_ = 0;
    next_start_ = EventLoop::now() + Duration(std::chrono::seconds(1)) / options_.rate;
    Request request = std::move(queue_.front());
    queue_.pop_front();
    start(std::move(request));
    schedule();
  });
}

void Client::start(Request request) {
  Exchange& exchange = in_flight_.emplace_back();
  exchange.request = std::move(request);
  const int family = io::family_of(exchange.request.peer.address);
  if (!io::to_socket_address(exchange.request.peer, family, io::Zone::none, exchange.address))
    return finish(exchange, "the member advertises no valid address.");
  const int type = exchange.udp() ? SOCK_DGRAM : SOCK_STREAM;
  exchange.socket = io::File(::socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!exchange.socket.open()) return finish(exchange, socket_error(errno));
  const int socket = exchange.socket.descriptor();
  // A UDP socket stays unconnected, because a multihomed peer may ack from another address.
  if (!exchange.udp()) {
    if (::connect(socket, exchange.address.get(), exchange.address.bytes) < 0 &&
        errno != EINPROGRESS)
      return finish(exchange, socket_error(errno));
    std::optional<SequenceNumber> expected;
    if (exchange.request.kind == Kind::tcp_ping) expected = exchange.sequence;
    exchange.reader = std::make_unique<ResponseReader>(policy_, cipher_, expected);
  }
  exchange.timer = loop_.after(options_.timeout / (exchange.udp() ? udp_attempts : 1),
                               [this, &exchange] { time_out(exchange); });
  loop_.watch(socket, POLLOUT, [this, &exchange](short) {
    if (!exchange.sent) return send(exchange);
    return exchange.udp() ? receive_datagram(exchange) : receive_stream(exchange);
  });
}

Bytes Client::encode_request(const Exchange& exchange, const Nonce& nonce) {
  std::array<std::byte, 128> message;
  Writer out(message);
  if (exchange.request.kind == Kind::view) {
    encode(PushPullHeader{}, out, SignedStyle::unsigned_form);
  } else {
    const Source source{.address = {}, .node = ping_source_name};
    encode(Ping{.sequence = exchange.sequence, .node = {}, .source = source}, out);
  }
  Sealing sealing(nonce);
  if (cluster_epoch_) {
    sealing.kind = EnvelopeKind::contact;
    sealing.subkey.time =
        static_cast<EnvelopeTime>((EventLoop::now() - *cluster_epoch_) / std::chrono::seconds(1));
  }
  return Bytes(buffer_).first(
      exchange.udp() ? encoder_.datagram(out.written(), false, policy_, cipher_, sealing, buffer_)
                     : encoder_.stream(out.written(), true, 0, policy_, cipher_, sealing,
                                       workspace_, buffer_));
}

// A request always fits in the buffer of a new socket. sendto() also reports a failed connect().
void Client::send(Exchange& exchange) {
  Nonce nonce;
  if (::getentropy(nonce.data(), nonce.size()) < 0) return finish(exchange, socket_error(errno));
  const Bytes bytes = encode_request(exchange, nonce);
  const int socket = exchange.socket.descriptor();
  exchange.sent = EventLoop::now();
  if (::sendto(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL, exchange.address.get(),
               exchange.address.bytes) < 0)
    return finish(exchange, socket_error(errno));
  loop_.change(socket, POLLIN);
}

void Client::receive_stream(Exchange& exchange) {
  const ssize_t count = ::recv(exchange.socket.descriptor(), buffer_.data(), buffer_.size(), 0);
  if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (count <= 0 && exchange.half_closed) return finish(exchange, no_response_text);
  ResponseReader& reader = *exchange.reader;
  if (count > 0 && !reader.feed(Bytes(buffer_).first(static_cast<std::size_t>(count)))) return;
  if (reader.envelope().has_time())
    cluster_epoch_ = EventLoop::now() - std::chrono::seconds(to_number(reader.envelope().time));
  finish(exchange, reader.error());
}

void Client::receive_datagram(Exchange& exchange) {
  const ssize_t count = ::recv(exchange.socket.descriptor(), buffer_.data(), buffer_.size(), 0);
  if (count <= 0) return;
  std::array<Bytes, 256> parts;  // the ack, and gossip that the peer has piggybacked
  decoder_.reset();
  const auto decoded = decoder_.decode_envelope(
      Bytes(buffer_).first(static_cast<std::size_t>(count)), policy_, cipher_, parts);
  for (const Bytes message : std::span(parts).first(decoded.parts)) {
    if (is_ack_for(message, exchange.sequence)) return finish(exchange, "");
  }
}

void Client::time_out(Exchange& exchange) {
  if (exchange.udp())
    return finish(exchange, "no ack: the member is down, or a firewall drops UDP.");
  if (!exchange.sent)
    return finish(exchange, "connection timed out: the host is down, or a firewall drops TCP.");
  if (std::exchange(exchange.half_closed, true)) return finish(exchange, no_response_text);
  // An HTTP server waits for the end of a line. It identifies itself once the request ends.
  ::shutdown(exchange.socket.descriptor(), SHUT_WR);
  exchange.timer = loop_.after(half_close_time, [this, &exchange] { time_out(exchange); });
}

void Client::finish(Exchange& exchange, const std::string& error) {
  Request& request = exchange.request;
  // A starling peer that requires a current time includes its own in the rejection.
  const bool clock_learned =
      exchange.reader && exchange.reader->rejected() && exchange.reader->envelope().has_time();
  if (error.empty()) {
    request.done(exchange, EventLoop::now() - *exchange.sent);
  } else if (exchange.udp() ? request.attempt < udp_attempts
                            : clock_learned && request.attempt == 1) {
    ++request.attempt;
    queue_.push_front(std::move(request));
  } else {
    request.done(exchange, std::unexpected(error));
  }
  release(exchange);
  schedule();
}

void Client::release(const Exchange& exchange) {
  loop_.cancel(exchange.timer);
  loop_.forget(exchange.socket.descriptor());
  in_flight_.remove_if([&](const Exchange& other) { return &other == &exchange; });
}

}  // namespace starling::agent::inspect
