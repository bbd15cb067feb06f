// Client: sends requests to the leader of one group, in order, and matches the responses.
//
// It connects on demand. When the leader or its epoch changes, or the connection fails, it connects
// again and resends every request that has no response. Sans-I/O and single-threaded.
#pragma once

#include "node/order/state.h"

namespace starling::order {

class Client {
 public:
  // The bytes of requests that may await a response. A single request may be larger.
  static constexpr std::size_t window_bytes = 4u << 20;

  struct Call {
    Request::Kind kind = Request::Kind::submit;
    std::pmr::string body = {};
    Instant deadline = Instant::max();
    // The call also lasts this long after each progress of the queue, so a slow path or a busy
    // sequencer only delays it.
    Duration patience{};
    bool was_queued = false;                  // it has expired although the queue was advancing
    std::uint64_t stream_end = UINT64_MAX;    // in the current connection, once it is written
    std::uint64_t transferred_in = 0;         // the last epoch in which all of it was acked
    std::optional<Position> sent_after = {};  // the group's head when the request was first sent
    std::optional<Instant> age_from = {};     // the origin of Request::age_us
    // For the owner.
    std::shared_ptr<OutcomeListener> listener = {};
    std::uint64_t tag = 0;
    bool fallback = false, optimistic = false;
    // The content of the sized field that ends `body` and is empty there. Valid until the call
    // ends.
    Bytes borrowed = {};

    std::size_t bytes() const { return body.size() + borrowed.size(); }
    // Call once it is certain that no attempt has had an effect.
    void forget_attempts() {
      sent_after.reset();
      stream_end = UINT64_MAX;
      transferred_in = 0;
    }
  };
  // Receives a call that has ended, and its response, or nullptr after the deadline. May add calls.
  using OnEnd = std::function<void(GroupId group, std::uint64_t number, Call& call,
                                   const Response* response)>;

  // `state` must outlive this object.
  Client(OrderState& state, GroupId group) : state_(state), group_(group) {}

  // `number` must exceed those of all earlier calls. Calls are sent in that order.
  void add(std::uint64_t number, Call call);
  void cancel(std::uint64_t number);
  std::size_t size() const { return calls_.size(); }
  // Returns false if this client has certainly had no call with this number.
  bool may_have_had(std::uint64_t number) const {
    return number <= last_ended_ || calls_.contains(number);
  }
  // True if the client has neither a call nor a connection.
  bool idle() const { return calls_.empty() && !connection_; }

  // Ignores the frames of other connections.
  void on_frame(const ReplyTo& from, const Frame& frame);
  // Ends the calls that have a response or have expired.
  void finish_calls(const OnEnd& on_end);
  // Call from OnEnd to keep its response; see Connection::take_message().
  Buffer take_response() { return connection_->take_message(); }
  // Sends what is due. Returns when to call both functions again.
  Instant flush();

 private:
  using Calls = std::pmr::map<std::uint64_t, Call>;
  Calls::iterator find(std::uint64_t number);
  Call extract(Calls::iterator call);
  void write_calls(const Group& group);
  bool write_borrowed();
  void disconnect();
  void note_progress();

  OrderState& state_;
  const GroupId group_;
  Calls calls_{&state_.memory};
  std::uint64_t last_ended_ = 0;            // the highest number
  Instant next_deadline_ = Instant::max();  // may be too early

  Instant progress_at_ = Instant::min();

  std::optional<channel::Connection> connection_;
  std::uint64_t acked_ = 0;  // at the last poll
  std::uint64_t epoch_ = 0;
  std::string leader_;
  std::uint64_t written_ = 0;  // the last call that was written to this connection
  std::size_t written_bytes_ = 0;
  Bytes unwritten_;  // the rest of that call's borrowed bytes
};

}  // namespace starling::order
