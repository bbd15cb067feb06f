// One RPC client's conversation: requests in, responses and records out, without a socket.
//
// protocol/serf section 17. Requests are executed strictly in order: while one is pending, the
// following ones wait in the buffer. After one that took a while, the next begins when something of
// the answer has been sent, never inside the call that brought the answer: whoever makes that call
// need not be ready for another request. What a request asks for is done by a Backend. Owned by
// RpcServer (shared, because pending commands hold on to it); control thread only.
//
// A list of members is written while it is sent: the members mirror holds on to the rows that were
// wanted (4 bytes each), and the session encodes the next ones when there is room. Which members
// are wanted is found out in portions as well: unfinished() until go_on() has done the last one.
// Records of streams and monitors wait until the list is complete, since they must not stand inside
// it.
//
// Bounds: a request of RpcAccess::request_bytes_max, nested msgpack_nesting_max deep; records are
// dropped while output_bytes_max wait to be sent; further requests are not taken then either. A
// list adds at most listing_bytes_max, and one member, to what waits. How many queries the client
// has open is bounded by the engine, what it may stream by RpcStreams.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cluster/backend.h"
#include "agent/events/event.h"
#include "agent/events/filter.h"
#include "agent/log/log.h"
#include "agent/members/mirror.h"
#include "agent/rpc/auth_throttle.h"
#include "agent/rpc/messages.h"
#include "agent/rpc/streams.h"
#include "wire/value_scanner.h"

namespace starling::agent {

// What every client must keep to.
struct RpcAccess {
  std::string token;                         // empty: none is wanted
  std::size_t request_bytes_max = 1U << 20;  // a header or a body
};

// How fast tokens from where the client is may be tried; see AuthThrottle. Functions may be empty.
struct TokenPace {
  // Calls `compare` at once or after a wait. Until then the client's further requests wait.
  std::function<void(std::function<void()> compare)> hold;
  std::function<void()> right;  // the token was
};

class RpcSession : public std::enable_shared_from_this<RpcSession> {
 public:
  static constexpr std::size_t output_bytes_max = 8U << 20;
  static constexpr std::size_t listing_bytes_max = 64U << 10;

  // `backend` and `access` outlive the session. `peer` names the client in the log; `on_output` is
  // called when there is something to send or the session wants to be closed. It must not call
  // back.
  RpcSession(Backend& backend, const RpcAccess& access, std::string peer,
             std::function<void()> on_output, TokenPace pace = {})
      : backend_(backend),
        access_(access),
        peer_(std::move(peer)),
        on_output_(std::move(on_output)),
        pace_(std::move(pace)) {}
  ~RpcSession();
  RpcSession(const RpcSession&) = delete;
  RpcSession& operator=(const RpcSession&) = delete;

  // Bytes from the client.
  void receive(std::string_view bytes);
  // An event of the pipeline: goes to every stream that wants it. `coalesce` is shown of user
  // events.
  void publish(const HandlerEvent& event, bool coalesce);
  void publish(const KvChange& change);

  // The client sends nothing more. What it has asked for is still done and answered, then the
  // session closes, and with it the client's streams: as Serf does it.
  void end_input();
  // What is pending is still answered, but no request is begun any more.
  void end_requests();

  // What waits to be sent; the server takes bytes from the front with sent().
  std::string_view output() const { return std::string_view(output_).substr(output_sent_); }
  void sent(std::size_t bytes);

  // Members are still being selected for a list: go_on() does a further portion, of some
  // milliseconds. The server calls it in every turn in which the client could take something.
  bool unfinished() const { return wanted_ != nullptr || requests_wait_; }
  void go_on();

  // A request is pending, a list is being sent, or too much output waits: do not read on.
  bool busy() const { return pending_ || listing_ || output().size() >= output_bytes_max; }
  // The client has shaken hands and, where a token is wanted, shown it.
  bool introduced() const { return handshaken_ && (access_.token.empty() || authenticated_); }
  // A part of a request is here and nothing but its rest can move it on.
  bool half_request() const {
    return !busy() && !waits_for_sending_ && (awaits_body_ != nullptr || !input_.empty());
  }
  // Requests that came whole so far.
  std::uint64_t requests_taken() const { return requests_taken_; }
  // The server ends the connection; `why` is for the log.
  void cut_off(std::string_view why) { close(why); }
  bool input_ended() const { return input_ended_; }
  // Close the connection once the output is sent.
  bool closing() const { return closing_; }
  const std::string& peer() const { return peer_; }

 private:
  struct Command;
  static const Command* command_named(std::string_view name);
  void process();
  void on_header(std::string_view value);
  template <class Request>
  bool read_body(std::string_view body, Request& request);
  void respond(std::string_view error);
  void close_with_gaps();
  // False: it was dropped.
  bool add_record(std::uint64_t sequence, const std::function<void(std::string&)>& append_body);
  void close(std::string_view why);
  // Marks a request as pending; the returned function ends it with its response.
  Backend::Done begin();
  template <class Respond>
  auto later(Respond respond);
  auto answer();  // with a body, beside an error as well

  void handshake(const HandshakeRequest& request);
  void auth(const AuthRequest& request);
  void compare_token(std::string_view key);
  void members();
  void members_filtered(const MembersFilteredRequest& request);
  using Wanted = std::function<bool(const MemberView&)>;
  // `next_portion` is called before each portion of calls to `wanted`.
  void answer_with_members(Wanted wanted, std::function<void()> next_portion = {});
  void begin_list();
  void continue_listing();
  void close_lost_list();
  void hosted();
  void join(const JoinRequest& request);
  void leave();
  void stream(const StreamRequest& request);
  void follow(const FollowRequest& request);
  void monitor(const MonitorRequest& request);
  void stop(const StopRequest& request);
  void query(const QueryRequest& request);
  void respond_to_query(const RespondRequest& request);
  void add_query_record(std::uint64_t sequence, const QueryRecord& record);
  void forget_queries();
  void stats();
  void coordinate(const CoordinateRequest& request);
  void change_keys(const KeyRequestBody& request);
  void list_keys();

  Backend& backend_;
  const RpcAccess& access_;
  std::string peer_;
  std::function<void()> on_output_;
  TokenPace pace_;

  std::string input_;
  std::size_t scanned_ = 0;
  std::uint64_t requests_taken_ = 0;
  ValueScanner scanner_;
  const Command* awaits_body_ = nullptr;  // the command whose body comes next
  bool processing_ = false;
  bool requests_wait_ = false;  // for the next turn of the loop
  bool pending_ = false;
  bool waits_for_sending_ = false;  // sent() goes on with what is in input_
  bool input_ended_ = false;
  bool closing_ = false;

  RequestHeader header_;  // kept between requests, as Serf does
  bool handshaken_ = false;
  bool authenticated_ = false;

  std::string output_;
  std::size_t output_sent_ = 0;
  std::uint64_t dropped_ = 0;
  std::optional<MembersMirror::Listing> listing_;  // the list that is being sent
  Wanted wanted_;                                  // for the list; none once it is selected
  std::function<void()> next_portion_;
  std::string held_back_;  // records for after the list

  std::map<std::uint64_t, QueryTicket> queries_;  // open ones, by a number of ours
  std::uint64_t last_query_ = 0;

  RpcStreams streams_{[this](std::uint64_t stream, const auto& append_body) {
    return add_record(stream, append_body);
  }};
  std::uint64_t monitor_sequence_ = 0;
  Log::ListenerId monitor_ = 0;  // 0: none
};

}  // namespace starling::agent
