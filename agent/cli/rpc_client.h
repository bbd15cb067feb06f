// The RPC client of the command line. It uses one connection, on which responses arrive in request
// order, interleaved with subscription records.
//
// protocol/serf section 17. Blocking and single-threaded. Dialing and each write time out after 10
// seconds. Waiting for a response has no timeout, because a join or leave may take long; a command
// that handles interrupts must therefore call interrupt_by(). Error strings match those of Serf's
// client. If the agent closes the connection, the error is "client closed".
#pragma once

#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "agent/api/rpc/bench_messages.h"
#include "agent/api/rpc/explain_messages.h"
#include "agent/api/rpc/order_messages.h"
#include "node/member/keys/key_change.h"

namespace starling::agent::cli {

class RpcClient {
 public:
  // Dials, performs the handshake and, if `token` is set, authenticates. `address` is host:port or
  // a UNIX socket path; see ListenSocket.
  static std::expected<RpcClient, std::string> connect(std::string_view address,
                                                       std::string_view token);
  ~RpcClient();
  RpcClient(RpcClient&& other) noexcept;
  RpcClient& operator=(RpcClient&& other) noexcept;

  // Makes every later wait fail with the error "interrupted" once this descriptor is readable. The
  // connection is unusable after that.
  void interrupt_by(int descriptor) { interrupt_ = descriptor; }
  // Returns the non-blocking socket, for a caller that pipelines its own requests.
  int socket() const { return socket_; }

  // Executes an operation that has one request and one response; see agent/api/operations.h.
  template <class Request, class Result = ResponseOf<Request>>
  std::expected<Result, Error> call(const Request& request) {
    const auto response = checked(exchange(form_of<Request>.name, request,
                                           std::is_empty_v<Result> ? Body::none : Body::present));
    if (!response) return std::unexpected(response.error());
    Result result;
    if constexpr (!std::is_empty_v<Result>) {
      if (!decode_into(as_bytes(response->body), result))
        return std::unexpected("invalid response from the agent");
    }
    return result;
  }

  // Member lists are decoded incrementally: `on_member` is called once per member, in the order
  // sent. A call that fails may already have delivered some members. ErrorCode::not_ready
  // means that no directory is available.
  using OnMember = std::function<void(MemberInfo&&)>;
  std::expected<void, Error> members_filtered(const MembersFilteredRequest& filter,
                                              const OnMember& on_member);
  std::expected<void, Error> members(const OnMember& on_member);
  std::expected<void, Error> hosted(const OnMember& on_member);
  // Returns the agent's warning, which is empty if all members can receive the event.
  std::expected<std::string, Error> event(const EventRequest& request);
  // The result's error is empty.
  std::expected<PublishResult, std::string> publish(const PublishRequest& request);
  std::expected<Stats, std::string> stats();
  // Returns nullopt if the agent has no coordinate for the member.
  std::expected<std::optional<Coordinate>, std::string> coordinate(
      const CoordinateRequest& request);
  // `outcome` holds the results per member, even if the operation as a whole failed with `error`.
  struct KeysResponse {
    KeyOutcome outcome;
    std::string error;
  };
  std::expected<KeysResponse, std::string> change_keys(KeyChange change, const std::string& key);
  std::expected<KeysResponse, std::string> list_keys(const std::string& base64_proof = {});
  // Returns the subscription's sequence number. Read its records with next_record().
  std::expected<std::uint64_t, std::string> stream(const StreamRequest& request);
  // The subscription delivers the records of order_messages.h.
  std::expected<std::uint64_t, std::string> follow(const FollowRequest& request);
  std::expected<std::uint64_t, std::string> monitor(const MonitorRequest& request);
  // The subscription delivers QueryRecords; the last has the type "done".
  std::expected<std::uint64_t, std::string> query(const QueryRequest& request);

  struct Record {
    std::uint64_t subscription = 0;
    std::string body;  // one msgpack value
  };
  // Waits for a record of any subscription. Returns nullopt if `interrupt` (a file descriptor, or
  // -1) becomes readable first.
  std::expected<std::optional<Record>, std::string> next_record(int interrupt);
  // Returns true if the start of a record is available, or arrives within `limit`.
  bool has_input(Duration limit) const;

 private:
  enum class Body : std::uint8_t { none, present };
  struct Response {
    std::string error;
    std::string body;
    std::string warning;
    ErrorCode code = ErrorCode::failed;
  };

  explicit RpcClient(int socket) : socket_(socket) {}
  template <class Request>
  std::expected<Response, std::string> exchange(std::string_view command, const Request& request,
                                                Body body) {
    std::string bytes;
    append(bytes, RequestHeader{.command = std::string(command), .sequence = ++sequence_});
    append(bytes, request);
    return exchange_bytes(bytes, body);
  }
  std::expected<Response, std::string> exchange_bytes(std::string_view bytes, Body body);
  // Turns the agent's error into an unexpected value.
  static std::expected<Response, Error> checked(std::expected<Response, std::string> response);
  template <class Request>
  std::expected<KeysResponse, std::string> call_keys(std::string_view command,
                                                     const Request& request);
  template <class Request>
  std::expected<void, Error> list(std::string_view command, const Request& request,
                                  const OnMember& on_member);
  template <class Request>
  std::expected<std::uint64_t, std::string> subscribe(std::string_view command,
                                                      const Request& request);
  std::expected<void, std::string> send(std::string_view bytes);
  // Reads one complete msgpack value. Returns nullopt if interrupted.
  std::expected<std::optional<std::string>, std::string> receive(int interrupt);
  std::expected<std::optional<ResponseHeader>, std::string> receive_header(int interrupt);
  // Waits for more bytes from the agent. Returns false if `interrupt` becomes readable first.
  std::expected<bool, std::string> receive_more(int interrupt);
  std::string_view received() const { return std::string_view(received_).substr(consumed_); }

  int socket_ = -1;
  int interrupt_ = -1;
  std::uint64_t sequence_ = 0;
  std::string received_;
  std::size_t consumed_ = 0;  // bytes of received_ already consumed
  std::set<std::uint64_t> subscriptions_;
  std::deque<Record> records_;
};

}  // namespace starling::agent::cli
