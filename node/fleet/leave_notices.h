// LeaveNotices: tells the directories of a member's leave without its bridges.
//
// If a whole cell leaves, its feeds end before its last members do. A directory without a feed
// reports a leave on this evidence alone. Control thread only.
#pragma once

#include <deque>

#include "node/fleet/calls.h"
#include "node/fleet/messages.h"

namespace starling::fleet {

// The member's end. It retries for some seconds, or until it is destroyed.
class LeaveAnnouncement {
 public:
  // A leave waits at most this long for a directory that does not respond.
  static constexpr Duration delay_max = 2 * Call::attempt_interval;

  // `channels` must outlive this object. `own` and `directories` are gossip addresses.
  LeaveAnnouncement(Channels& channels, const std::string& name, const Endpoint& own,
                    std::span<const Endpoint> directories);

  // Returns true once the leave may be broadcast.
  bool finished(Instant now) const { return pending_ == 0 || now >= deadline_; }
  bool is_acked() const { return is_acked_; }  // by any directory that stays

 private:
  const Instant deadline_;
  std::size_t pending_;
  bool is_acked_ = false;
  std::list<Call> calls_;
};

// The directory's end.
class LeaveNotices {
 public:
  // A notice is kept for at least this long, and at most twice as long. It covers a leave and the
  // replacement of the cell's bridges.
  static constexpr Duration lifetime = std::chrono::minutes(1);

  // A feed that lists a silent member as alive for this long overrules its notice. A cell detects a
  // silent member sooner.
  static constexpr Duration inquiry_time = std::chrono::seconds(90);

  using OnNotice = std::function<void(std::string_view name)>;
  // Accepts only the members of `rows`. The references must outlive this object.
  LeaveNotices(Channels& channels, const member::Member& cell, member::MembersMirror& rows,
               OnNotice on_notice);

  // Returns true if the process at this gossip address has announced its leave since it last
  // joined. The notice also covers the members that it hosts.
  bool has(const Endpoint& process) const;
  bool empty() const { return notices_.empty(); }
  // Returns true if this member has sent a notice, and records that the caller lists it as left.
  bool accept(const member::MemberView& row);
  // Returns true if a feed's row may precede an accepted notice. If that row is alive, calls
  // `on_return` once the member has restarted, unless a later row arrives first.
  bool overrules(const member::MemberView& row, std::function<void()> on_return);

 private:
  struct Notice {
    std::string name;
    Instant received_at;
    bool accepted = false;  // until a feed has reported the departure
    std::unique_ptr<Call> inquiry = {};
  };

  void serve(Bytes request, Reply& reply);
  void expire();

  Channels& channels_;
  const member::Member& cell_;
  member::Host& host_;
  member::MembersMirror& rows_;
  const OnNotice on_notice_;
  std::map<Endpoint, Notice> notices_;
  CallServer server_;
  member::Timer expire_;
  member::CallbackHandle joins_;
};

// Finds a leave that has preceded the directory's start, at the members that have seen it.
class LeaveWitnesses {
 public:
  static constexpr std::size_t asked_max = 8;
  // A member remembers this many leaves after it has reaped their rows: one cell of the default
  // size.
  static constexpr std::size_t reaped_max = 1024;

  enum class Testimony : std::uint8_t {
    none,
    left,
    reaped,  // it has left, and was then pruned or has expired
  };

  // Answers from the table of `cell`, and reports whether that member, or one that it pings, stays.
  // The arguments must outlive this object.
  LeaveWitnesses(Channels& channels, member::Member& cell);

  // Asks the first of these gossip addresses in turn whether the member has left. Concurrent
  // requests for one name share a call. If too many are open, it logs that limit and reports
  // `none` at once.
  void ask(std::string_view name, std::vector<Endpoint> peers, std::function<void(Testimony)> done);
  // Call when the member has moved. Its leaves from the former cell prove nothing in the new one.
  void forget_leaves() {
    reaped_.clear();
    has_moved_ = true;
  }
  // Returns true for a reaped row that proves no leave.
  std::function<bool(const events::Member&)> is_former_peer = [](const auto&) { return false; };

 private:
  struct Inquiry {
    std::optional<Call> call;
    std::vector<std::function<void(Testimony)>> waiting;
    bool reaped = false;
  };

  void serve_leave(Bytes name, const std::shared_ptr<Reply>& reply);
  void serve_staying(Bytes name, const std::shared_ptr<Reply>& reply);
  void send_pings();
  void ping(const std::string& name, const Endpoint& at, bool datagram);
  void on_ping(const std::string& name, bool acked);
  void on_reap(const events::Member& row);

  Channels& channels_;
  member::Member& cell_;
  CallServer server_, staying_server_;
  std::map<std::string, Inquiry> open_;  // by name
  std::vector<NameHash> reaped_;         // oldest first
  // The calls that wait for a member's ack, by its name. Each name is queued or has one open ping.
  std::map<std::string, std::vector<std::weak_ptr<Reply>>> awaited_;
  std::deque<std::string> unpinged_;
  bool has_moved_ = false;    // its engine may still have the intents of a former cell
  bool stream_open_ = false;  // one of the open pings uses a stream
  member::Timer send_pings_;
  member::CallbackHandle rows_;
};

}  // namespace starling::fleet
