// The protocol state of one RPC connection: requests in; responses and records (stream messages)
// out. No I/O.
//
// See protocol/serf section 17. A Backend executes requests strictly in order; while one is
// pending, later ones stay in the input buffer. After an asynchronous request, the next one starts
// only once part of the response has been sent, never inside the completion callback, so the
// backend need not be reentrant. `event` requests are the exception: many may be pending at once,
// and any other request waits until all of them are answered. `publish` and `commit` are pipelined
// too, but delay no other request, so the client must match their responses by Seq. Owned by
// RpcServer through a shared_ptr; pending commands hold a weak_ptr. Control thread only.
//
// Member lists are encoded while they are sent. The MembersMirror retains the selected rows (4
// bytes each), and the session encodes more of them as output drains. Filtering the members also
// runs in batches: unfinished() is true until continue_work() has run the last batch. Stream and
// monitor records are held back until the list is complete.
//
// Bounds: a request has at most RpcAccess::request_bytes_max bytes and msgpack_nesting_max levels.
// The body of an `event` or `publish` may have event_request_bytes_max bytes, with a permit from
// the backend. No input is read while a complete request waits. The output is a Backlog, and
// no further requests are read while it exceeds output_bytes_max. A list adds at most
// listing_bytes_max plus one member to the pending output. The engine bounds open queries, and
// RpcStreams bounds streams.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/api/access/auth_throttle.h"
#include "agent/api/access/tokens.h"
#include "agent/api/backend.h"
#include "agent/api/operations.h"
#include "agent/api/rpc/order_messages.h"
#include "agent/api/rpc/streams.h"
#include "agent/base/log/log.h"
#include "agent/handlers/event.h"
#include "agent/handlers/filter.h"
#include "node/member/mirror/mirror.h"
#include "wire/log_event.h"
#include "wire/value_scanner.h"

namespace starling::agent {

// Requirements for every client.
struct RpcAccess {
  AccessTokens tokens;                       // without any token, every client is an administrator
  bool read_only = false;                    // limits every client to Privilege::read
  std::size_t request_bytes_max = 1U << 20;  // per header or body
};

// Throttles token attempts from the client's address; see AuthThrottle. The functions may be empty.
struct TokenThrottle {
  // Calls `compare` immediately or after a delay. Further requests wait until then.
  std::function<void(std::function<void()> compare)> hold;
  std::function<void()> right;  // called if the token was correct
};

class RpcSession : public std::enable_shared_from_this<RpcSession>, private RpcStreams::Output {
 public:
  static constexpr std::size_t output_bytes_max = 8U << 20;
  // The largest event, and space for the other fields of its request.
  static constexpr std::size_t event_request_bytes_max = event_bytes_upper + 4096;
  static constexpr std::size_t listing_bytes_max = 64U << 10;

  // `backend` and `access` must outlive the session. `peer` names the client in the log.
  // `on_output` is called when there is output to send or the connection should be closed; it must
  // not call back into the session.
  RpcSession(Backend& backend, const RpcAccess& access, std::string peer,
             std::function<void()> on_output, TokenThrottle pace = {})
      : backend_(backend),
        access_(access),
        peer_(std::move(peer)),
        on_output_(std::move(on_output)),
        pace_(std::move(pace)) {}
  ~RpcSession() override;
  RpcSession(const RpcSession&) = delete;
  RpcSession& operator=(const RpcSession&) = delete;

  // Processes bytes received from the client.
  void receive(std::string_view bytes);
  // Sends an event to every matching stream. `coalesce` is the flag reported with user events.
  void publish(const HandlerEvent& event, bool coalesce);
  void publish(const UserEventView& event);
  void publish(const KvChange& change);

  // The client has shut down its sending side. Requests already received are executed, then the
  // session closes along with its streams, as in Serf.
  void end_input();
  // Completes the pending request, but starts no further ones.
  void end_requests();

  // The pending output. The server consumes bytes from the front with sent().
  std::string_view output() const { return std::string_view(output_).substr(output_sent_); }
  void sent(std::size_t bytes);

  // unfinished() is true while members remain to be filtered or buffered requests remain to be run.
  // continue_work() does a few milliseconds of that work; the server calls it whenever the socket
  // is writable.
  bool unfinished() const {
    return selector_ != nullptr || requests_wait_ || (remote_list_ && remote_list_->ready);
  }
  void continue_work();

  // Whether reading should pause: a request is pending or waits, a list is being sent, the output
  // is full, or the session is closing.
  bool busy() const {
    return pending_ || blocked_ || listing_ || remote_list_ || closing_ ||
           output().size() >= (backlogs_.full() ? listing_bytes_max : output_bytes_max);
  }
  // Whether the client has completed the handshake and, if required, authenticated.
  bool introduced() const { return handshaken_ && privilege() != Privilege::none; }
  // Whether a token that the client has presented is no longer valid.
  bool revoked() const { return access_.tokens.revokes(presented_); }
  // Whether the session is waiting only for the rest of a partially received request.
  bool has_partial_request() const {
    return !busy() && !waits_for_sending_ && (awaits_body_ != nullptr || !input().empty());
  }
  // The number of complete requests received.
  std::uint64_t requests_taken() const { return requests_taken_; }
  // Closes the session on the server's behalf and logs `why`.
  void cut_off(std::string_view why) { close(why); }
  // Whether the output has been given up. The server must then end the connection at once.
  bool evicted() const { return evicted_; }
  bool input_ended() const { return input_ended_; }
  // Whether to close the connection once the output has been sent.
  bool closing() const {
    return closing_ && !events_.pending() && publications_->pending + commits_->pending == 0;
  }
  const std::string& peer() const { return peer_; }

 private:
  // The pending `event` requests. The backend may keep this object longer than the session.
  class Events final : public EventSender {
   public:
    explicit Events(RpcSession* owner) : session(owner) {}
    void add(std::uint64_t sequence);
    bool pending() const { return !runs_.empty(); }
    void on_done(const Error& error, std::string_view warning) override;
    void on_space() override;

    RpcSession* session;  // nullptr once the session is destroyed

   private:
    struct Run {  // consecutive sequence numbers
      std::uint64_t first = 0, count = 0;
    };
    std::deque<Run> runs_;
  };

  // The pending `publish` or `commit` requests. The Ordering may keep it longer than the session.
  struct Outcomes final : order::OutcomeListener {
    Outcomes(RpcSession* owner, bool commits) : session(owner), of_commits(commits) {}
    void on_outcome(std::uint64_t sequence, const order::Outcome& outcome) override;

    RpcSession* session;  // nullptr once the session is destroyed
    const bool of_commits;
    std::string id_buffer;
    std::size_t pending = 0;
  };

  std::string& record_output() { return listing_ || remote_list_ ? held_back_ : output_; }
  std::string_view input() const { return std::string_view(input_).substr(consumed_); }
  std::size_t buffered() const { return output().size() + held_back_.size(); }
  Privilege privilege() const;
  // Returns true if the client has the privilege. Otherwise responds with
  // an error, followed by an empty body if the client expects one.
  bool authorize(Privilege required, bool response_has_body);
  void run_command(const Operation& command, std::string_view body);
  template <auto method>
  void run_bare(std::string_view body);
  template <auto method>
  void run_with_body(std::string_view body);
  void process();
  // Handles the next header or body. Returns false if it is incomplete, invalid or has to wait.
  bool take_value();
  // Returns false if the input does not begin with a complete and valid `event` or `publish`.
  bool take_whole_event();
  // Returns false, and closes or blocks the session, if the current value may not grow further.
  bool within_size_limit();
  // Returns false and blocks the session if the event has to wait.
  bool submit(const EventView& event, std::uint64_t sequence);
  bool submit(const PublishRequest& request, std::uint64_t sequence);
  // Returns false and blocks the session until its turn if the Ordering accepts no request now.
  bool ordering_has_space();
  void respond_to_publish(std::uint64_t sequence, const PublishResult& result);
  void respond_to_commit(std::uint64_t sequence, std::string_view error);
  void on_header(std::string_view value);
  template <class Request>
  bool read_body(std::string_view body, Request& request);
  void respond(std::string_view error);
  void account() { backlog_.resize(evicted_ ? 0 : buffered()); }
  void evict();
  void report_missed();
  void add_log_line(std::string_view text);
  bool admits(std::size_t bytes) override;
  bool admits_essential(std::size_t bytes) override;
  void add_record(std::uint64_t sequence,
                  const std::function<void(std::string&)>& append_body) override;
  void add_user_event(std::uint64_t stream, const UserEventView& event) override;
  void on_event_added(std::size_t buffered_before, bool live);
  bool has_room() const override { return buffered() < Backlog::lag_bytes; }
  void add_ordered(std::uint64_t stream, const HandlerEvent& event, bool live) override;
  void hold_fetched(std::size_t bytes) override;
  void close(std::string_view why);
  void close_invalid(const WireError& error);  // for a body that cannot be decoded
  // Marks a request as pending. The returned function completes it with its response.
  Backend::Done begin();
  template <class Respond>
  auto later(Respond respond);
  auto answer();  // like begin(), for responses that have a body even on error

  void handshake(const HandshakeRequest& request);
  void auth(const AuthRequest& request);
  bool compare_token(std::string_view key);  // responds; returns true for a correct token
  void event(std::string_view body);
  void members();
  void members_filtered(const MembersFilteredRequest& request);
  using MemberSelector = std::function<bool(const MemberView&)>;
  // `next_batch` is called before each batch of calls to `selector`.
  void respond_with_members(MembersMirror& members, MemberSelector selector,
                            std::function<void()> next_batch = {});
  void begin_list();
  void continue_listing();
  void close_lost_list();
  // Returns false if the request needs no directory.
  bool begin_remote_list(const MembersFilteredRequest& request);
  void continue_remote_list();
  void hosted();
  void stream(const StreamRequest& request);
  void follow(const FollowRequest& request);
  void publish_ordered(const PublishRequest& request);
  void commit(const CommitRequest& request);
  void topics(const TopicsRequest& request);
  void monitor(const MonitorRequest& request);
  void stop(const StopRequest& request);
  void query(const QueryRequest& request);
  void respond_to_query(const RespondRequest& request);
  void add_query_record(std::uint64_t sequence, const QueryRecord& record);
  void forget_queries();
  void stats();
  void kv_request(const KvRequest& request);
  void coordinate(const CoordinateRequest& request);
  void change_keys(const KeyRequestBody& request);
  void list_keys();
  void list_keys_signed(const KeyRequestBody& request);

  Backend& backend_;
  const RpcAccess& access_;
  std::string peer_;
  std::function<void()> on_output_;
  TokenThrottle pace_;

  std::string input_;
  std::size_t consumed_ = 0;  // bytes at the front of input_ that have been handled
  std::size_t scanned_ = 0;   // bytes of the next value
  std::uint64_t commands_uncounted_ = 0;
  std::uint64_t requests_taken_ = 0;
  ValueScanner scanner_;
  const Operation* awaits_body_ = nullptr;  // the command whose body comes next
  bool processing_ = false;
  bool requests_wait_ = false;  // deferred to the next loop iteration
  bool pending_ = false;
  bool blocked_ = false;            // the next request waits for pending events or for the backend
  bool waits_for_sending_ = false;  // sent() resumes processing input_
  bool input_ended_ = false;
  bool closing_ = false;

  const std::shared_ptr<EventSender> sender_ = std::make_shared<Events>(this);
  Events& events_ = static_cast<Events&>(*sender_);
  bool events_unflushed_ = false;
  std::shared_ptr<void> large_permit_;
  const std::shared_ptr<Outcomes> publications_ = std::make_shared<Outcomes>(this, false);
  const std::shared_ptr<Outcomes> commits_ = std::make_shared<Outcomes>(this, true);
  bool waits_for_ordering_ = false;
  std::optional<order::Now> publish_time_;  // read once per call of process()

  RequestHeader header_;  // reused, so an omitted field keeps its last value, as in Serf
  bool handshaken_ = false;
  AccessTokens presented_;

  std::string output_;
  std::size_t output_sent_ = 0;
  BacklogPool& backlogs_ = backend_.backlogs();
  Backlog backlog_{backlogs_, "client=" + peer_, [this] { evict(); }};
  // Separate from the output, because a replay must not slow the senders down.
  Backlog fetched_{backlogs_, "client=" + peer_, [this] { evict(); }};
  bool evicted_ = false;
  std::optional<MembersMirror::Listing> listing_;  // the list that is being sent
  MemberSelector selector_;                        // empty once selection is complete
  std::function<void()> next_batch_;
  struct RemoteList {
    std::unique_ptr<ChunkSource> body;
    bool ready = false;  // `body` has a chunk
    bool begun = false;  // the response header is written
  };
  std::optional<RemoteList> remote_list_;
  UserEventEncoder user_event_encoder_;
  std::string held_back_;  // records to send after the list

  std::map<std::uint64_t, QueryTicket> queries_;  // open queries, by local number
  std::uint64_t last_query_ = 0;

  RpcStreams streams_{*this, backend_.ordering()};
  std::uint64_t monitor_sequence_ = 0;
  Log::ListenerId monitor_ = 0;  // 0: none
  std::uint64_t missed_log_lines_ = 0;
};

}  // namespace starling::agent
