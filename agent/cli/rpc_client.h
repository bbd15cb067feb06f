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

#include "agent/api/bench_requests.h"
#include "agent/api/rpc/order_messages.h"
#include "agent/status/explain_response.h"
#include "node/incidents/incident.h"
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
  std::expected<void, std::string> commit(const CommitRequest& request);
  std::expected<TopicsResponse, std::string> topics(const TopicsRequest& request);
  std::expected<void, std::string> force_leave(const ForceLeaveRequest& request);
  std::expected<std::int64_t, std::string> join(const JoinRequest& request);
  std::expected<void, std::string> leave();
  std::expected<void, std::string> tags(const TagsRequest& request);
  std::expected<void, std::string> member_tags(const MemberTagsRequest& request);
  std::expected<void, std::string> host_member(const HostMemberRequest& request);
  std::expected<void, std::string> update_check(const CheckUpdateRequest& request);
  std::expected<void, std::string> unhost_member(const UnhostMemberRequest& request);
  std::expected<Stats, std::string> stats();
  // May take several seconds if the backbone is down.
  std::expected<CellsResponse, std::string> cells();
  std::expected<incidents::Report, std::string> list_incidents();
  std::expected<ExplainResponse, std::string> explain(const ExplainRequest& request);
  std::expected<EventTrace, std::string> trace_event(const TraceEventRequest& request);
  std::expected<KvResponse, Error> kv(const KvRequest& request);
  std::expected<BenchResponse, std::string> bench(const BenchRequest& request);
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
  std::expected<void, std::string> stop(std::uint64_t subscription);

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
  std::expected<Response, std::string> call(std::string_view command, const Request& request,
                                            Body body);
  template <class Request>
  std::expected<void, std::string> call_plain(std::string_view command, const Request& request);
  template <class Message, class Request>
  std::expected<Message, Error> call_decoded(std::string_view command, const Request& request);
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
