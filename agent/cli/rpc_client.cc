#include "agent/cli/rpc_client.h"

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/api/rpc/members_decoder.h"
#include "agent/base/dns/addresses.h"
#include "agent/base/listen_socket.h"
#include "io/address.h"
#include "io/errno_text.h"
#include "wire/value_scanner.h"

namespace starling::agent::cli {
namespace {

constexpr int dial_ms_max = 10'000;
constexpr int write_ms_max = 10'000;
constexpr std::size_t read_bytes = 64 * 1024;
constexpr std::string_view closed = "client closed";
constexpr std::string_view interrupted = "interrupted";

// Returns true if the socket becomes ready within `ms` and `interrupt` is not readable.
bool wait_for(int socket, short events, int ms, int interrupt = -1) {
  std::array<pollfd, 2> entries{{{.fd = socket, .events = events, .revents = 0},
                                 {.fd = interrupt, .events = POLLIN, .revents = 0}}};
  int ready = 0;
  do {
    ready = poll(entries.data(), entries.size(), ms);
  } while (ready < 0 && errno == EINTR);
  return ready > 0 && entries[1].revents == 0;
}

std::expected<int, std::string> dial(const Endpoint& endpoint, io::Zone zone) {
  const auto failed = [&](int socket, std::string_view call, std::string_view reason) {
    if (socket >= 0) close(socket);
    return std::unexpected("dial tcp " + format_endpoint(endpoint) + ": " + std::string(call) +
                           std::string(reason));
  };
  const int family = io::family_of(endpoint.address);
  io::SocketAddress address;
  if (!io::to_socket_address(endpoint, family, zone, address)) {
    return failed(-1, "", "address not usable");
  }
  const int socket = ::socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (socket < 0) return failed(socket, "socket: ", io::errno_text(errno));
  int error_code = 0;
  if (::connect(socket, address.get(), address.bytes) != 0) error_code = errno;
  if (error_code == EINPROGRESS) {
    if (!wait_for(socket, POLLOUT, dial_ms_max)) return failed(socket, "", "i/o timeout");
    socklen_t size = sizeof error_code;
    getsockopt(socket, SOL_SOCKET, SO_ERROR, &error_code, &size);
  }
  if (error_code != 0) return failed(socket, "connect: ", io::errno_text(error_code));
  keep_alive(socket);
  return socket;
}

std::expected<int, std::string> dial(std::string_view address) {
  if (const std::string_view path = unix_path_of(address); !path.empty()) {
    auto socket = dial_unix(path);
    if (!socket) return std::unexpected(socket.error());
    return socket->release();
  }
  const auto parts = io::split_host_port(address);
  if (!parts) return std::unexpected("dial tcp: " + parts.error());
  const auto port = io::resolve_port(parts->port);
  if (!port) return std::unexpected("dial tcp: " + port.error());
  const auto addresses = io::resolve(parts->host.empty() ? "127.0.0.1" : parts->host);
  if (!addresses) return std::unexpected("dial tcp: " + addresses.error());
  std::expected<int, std::string> socket = std::unexpected(std::string());
  for (const IpAddress& candidate : *addresses) {
    socket = dial(Endpoint{candidate, *port}, zone_of(address));
    if (socket) break;
  }
  return socket;
}

}  // namespace

RpcClient::~RpcClient() {
  if (socket_ >= 0) close(socket_);
}

RpcClient::RpcClient(RpcClient&& other) noexcept
    : socket_(std::exchange(other.socket_, -1)),
      interrupt_(other.interrupt_),
      sequence_(other.sequence_),
      received_(std::move(other.received_)),
      consumed_(other.consumed_),
      subscriptions_(std::move(other.subscriptions_)),
      records_(std::move(other.records_)) {}

RpcClient& RpcClient::operator=(RpcClient&& other) noexcept {
  std::swap(socket_, other.socket_);
  std::swap(interrupt_, other.interrupt_);
  std::swap(sequence_, other.sequence_);
  std::swap(received_, other.received_);
  std::swap(consumed_, other.consumed_);
  std::swap(subscriptions_, other.subscriptions_);
  std::swap(records_, other.records_);
  return *this;
}

std::expected<RpcClient, std::string> RpcClient::connect(std::string_view address,
                                                         std::string_view token) {
  const auto socket = dial(address);
  if (!socket) return std::unexpected(socket.error());
  RpcClient client(*socket);
  if (const auto done = client.call(HandshakeRequest{.version = 1}); !done) {
    return std::unexpected(done.error());
  }
  if (!token.empty()) {
    const auto done = client.call(AuthRequest{.key = std::string(token)});
    if (!done) return std::unexpected(done.error());
  }
  return client;
}

std::expected<void, std::string> RpcClient::send(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent > 0) {
      bytes.remove_prefix(static_cast<std::size_t>(sent));
    } else if (errno == EAGAIN || errno == EWOULDBLOCK) {
      if (!wait_for(socket_, POLLOUT, write_ms_max, interrupt_)) {
        return std::unexpected("i/o timeout");
      }
    } else if (errno != EINTR) {
      return std::unexpected("write: " + io::errno_text(errno));
    }
  }
  return {};
}

std::expected<std::optional<std::string>, std::string> RpcClient::receive(int interrupt) {
  ValueScanner scanner;
  std::size_t scanned = 0;
  for (;;) {
    const Decoded<std::size_t> taken = scanner.scan(as_bytes(received()).subspan(scanned));
    if (!taken) return std::unexpected("invalid response from the agent");
    scanned += *taken;
    if (scanner.complete()) {
      std::string value(received().substr(0, scanned));
      consumed_ += scanned;
      return value;
    }
    const auto more = receive_more(interrupt);
    if (!more) return std::unexpected(more.error());
    if (!*more) return std::nullopt;
  }
}

std::expected<bool, std::string> RpcClient::receive_more(int interrupt) {
  received_.erase(0, std::exchange(consumed_, 0));
  for (;;) {
    std::array<pollfd, 3> entries{{{.fd = socket_, .events = POLLIN, .revents = 0},
                                   {.fd = interrupt, .events = POLLIN, .revents = 0},
                                   {.fd = interrupt_, .events = POLLIN, .revents = 0}}};
    if (poll(entries.data(), entries.size(), -1) < 0) continue;
    if (entries[1].revents != 0) return false;
    if (entries[2].revents != 0) return std::unexpected(std::string(interrupted));
    const std::size_t before = received_.size();
    received_.resize(before + read_bytes);
    const ssize_t count = recv(socket_, received_.data() + before, read_bytes, 0);
    const int error_code = errno;
    received_.resize(before + static_cast<std::size_t>(count > 0 ? count : 0));
    if (count == 0) return std::unexpected(std::string(closed));
    if (count < 0 && error_code != EAGAIN && error_code != EINTR) {
      return std::unexpected(std::string(closed));
    }
    if (count > 0) return true;
  }
}

std::expected<std::optional<ResponseHeader>, std::string> RpcClient::receive_header(int interrupt) {
  const auto value = receive(interrupt);
  if (!value) return std::unexpected(value.error());
  if (!*value) return std::nullopt;
  ResponseHeader header;
  if (!decode_into(as_bytes(**value), header)) {
    return std::unexpected("invalid response from the agent");
  }
  return header;
}

std::expected<RpcClient::Response, std::string> RpcClient::exchange_bytes(std::string_view bytes,
                                                                          Body body) {
  if (const auto sent = send(bytes); !sent) return std::unexpected(sent.error());
  for (;;) {
    const auto header = receive_header(-1);
    if (!header) return std::unexpected(header.error());
    const std::uint64_t sequence = (*header)->sequence;
    if (sequence != sequence_ && !subscriptions_.contains(sequence)) continue;
    Response response{.error = (*header)->error, .body = {}, .warning = (*header)->warning};
    if ((*header)->code > 0) response.code = static_cast<ErrorCode>(std::min((*header)->code, 255));
    const bool is_record = sequence != sequence_;
    // To an unauthenticated client the agent sends only a header, whatever the command.
    const bool has_body = body == Body::present && response.error != "Authentication required";
    if (is_record || has_body) {
      auto value = receive(-1);
      // For an unknown command, a Serf agent sends only a header and closes the connection.
      const bool hung_up = !value && value.error() == closed;
      if (hung_up && !is_record && !response.error.empty()) return response;
      if (!value) return std::unexpected(value.error());
      response.body = std::move(**value);
    }
    if (!is_record) return response;
    records_.push_back({sequence, std::move(response.body)});
  }
}

std::expected<RpcClient::Response, Error> RpcClient::checked(
    std::expected<Response, std::string> response) {
  if (!response) return std::unexpected(response.error());
  if (response->error == "Unsupported command")
    response->error += ": the agent runs Serf or an older starling";
  if (!response->error.empty()) return std::unexpected(Error{response->code, response->error});
  return std::move(*response);
}

template <class Request>
std::expected<std::uint64_t, std::string> RpcClient::subscribe(std::string_view command,
                                                               const Request& request) {
  const auto done = checked(exchange(command, request, Body::none));
  if (!done) return std::unexpected(done.error());
  subscriptions_.insert(sequence_);
  return sequence_;
}

template <class Request>
std::expected<void, Error> RpcClient::list(std::string_view command, const Request& request,
                                           const OnMember& on_member) {
  const auto header = exchange(command, request, Body::none);
  if (!header) return std::unexpected(header.error());
  const Error error(header->code, header->error);
  // An empty list follows this error, and the connection stays usable.
  if (!error.empty() && error.code != ErrorCode::not_ready) return std::unexpected(error);
  MembersDecoder decoder;
  for (;;) {
    Bytes chunk = as_bytes(received());
    const std::size_t before = chunk.size();
    const auto fed = decoder.feed(chunk, on_member);
    if (!fed) return std::unexpected("invalid response from the agent");
    consumed_ += before - chunk.size();
    if (decoder.complete())
      return error.empty() ? std::expected<void, Error>() : std::unexpected(error);
    if (const auto more = receive_more(-1); !more) return std::unexpected(more.error());
  }
}

std::expected<void, Error> RpcClient::members_filtered(const MembersFilteredRequest& filter,
                                                       const OnMember& on_member) {
  return list("members-filtered", filter, on_member);
}

std::expected<void, Error> RpcClient::members(const OnMember& on_member) {
  return list("members", NoBody{}, on_member);
}

std::expected<void, Error> RpcClient::hosted(const OnMember& on_member) {
  return list("hosted", NoBody{}, on_member);
}

std::expected<std::string, Error> RpcClient::event(const EventRequest& request) {
  const auto response = checked(exchange("event", request, Body::none));
  if (!response) return std::unexpected(response.error());
  return response->warning;
}

template <class Request>
std::expected<RpcClient::KeysResponse, std::string> RpcClient::call_keys(std::string_view command,
                                                                         const Request& request) {
  auto response = exchange(command, request, Body::present);
  if (!response) return std::unexpected(response.error());
  // The response to an unauthenticated client has no body.
  if (response->body.empty()) return std::unexpected(response->error);
  auto outcome = decode_as<KeyOutcome>(as_bytes(response->body));
  if (!outcome) return std::unexpected("invalid response from the agent");
  if (!outcome->keys) outcome->keys.emplace();
  return KeysResponse{std::move(*outcome), std::move(response->error)};
}

std::expected<RpcClient::KeysResponse, std::string> RpcClient::change_keys(KeyChange change,
                                                                           const std::string& key) {
  return call_keys(to_text(change), KeyRequestBody{key});
}

std::expected<RpcClient::KeysResponse, std::string> RpcClient::list_keys(
    const std::string& base64_proof) {
  if (!base64_proof.empty()) return call_keys("list-keys-signed", KeyRequestBody{base64_proof});
  return call_keys("list-keys", NoBody{});
}

std::expected<Stats, std::string> RpcClient::stats() {
  const auto response = checked(exchange("stats", NoBody{}, Body::present));
  if (!response) return std::unexpected(response.error());
  const auto stats = decode_stats(as_bytes(response->body));
  if (!stats) return std::unexpected("invalid response from the agent");
  return *stats;
}

std::expected<PublishResult, std::string> RpcClient::publish(const PublishRequest& request) {
  const auto response = checked(exchange("publish", request, Body::present));
  if (!response) return std::unexpected(response.error());
  const auto published = decode_as<Published>(as_bytes(response->body));
  if (!published) return std::unexpected("invalid response from the agent");
  return PublishResult{.published = *published, .warning = response->warning};
}

std::expected<std::uint64_t, std::string> RpcClient::follow(const FollowRequest& request) {
  return subscribe("follow", request);
}

std::expected<std::optional<Coordinate>, std::string> RpcClient::coordinate(
    const CoordinateRequest& request) {
  const auto response = checked(exchange("get-coordinate", request, Body::present));
  if (!response) return std::unexpected(response.error());
  const auto known = decode_coordinate(as_bytes(response->body));
  if (!known) return std::unexpected("invalid response from the agent");
  return *known;
}

std::expected<std::uint64_t, std::string> RpcClient::stream(const StreamRequest& request) {
  return subscribe("stream", request);
}

std::expected<std::uint64_t, std::string> RpcClient::monitor(const MonitorRequest& request) {
  return subscribe("monitor", request);
}

std::expected<std::uint64_t, std::string> RpcClient::query(const QueryRequest& request) {
  return subscribe("query", request);
}

bool RpcClient::has_input(Duration limit) const {
  const auto ms = static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(limit).count());
  return !records_.empty() || !received().empty() || wait_for(socket_, POLLIN, std::max(ms, 0));
}

std::expected<std::optional<RpcClient::Record>, std::string> RpcClient::next_record(int interrupt) {
  for (;;) {
    if (!records_.empty()) {
      Record record = std::move(records_.front());
      records_.pop_front();
      return record;
    }
    const auto header = receive_header(interrupt);
    if (!header) return std::unexpected(header.error());
    if (!*header) return std::nullopt;
    if (!subscriptions_.contains((*header)->sequence)) continue;
    auto value = receive(interrupt);
    if (!value) return std::unexpected(value.error());
    if (!*value) return std::nullopt;
    records_.push_back({(*header)->sequence, std::move(**value)});
  }
}

}  // namespace starling::agent::cli
