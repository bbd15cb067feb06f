// JoinLoop: the one schedule on which a member finds its cluster, at its start and ever after.
//
// The candidates are the configured targets (seeds) and the addresses of former peers: those of the
// previous run, and failed members that were reaped. Each has its own jittered exponential backoff,
// which restarts when its last live member departs, and when this member loses its last peer.
//
//   candidate                                        longest pause
//   a seed, unless this member never had a peer      missing_seed_interval()
//   any other, while this member has no peer         retry_interval
//   former peers, if they outnumber the live peers   retry_interval, one of them at a time
//   otherwise                                        five minutes
//
// Pauses grow with the number of peers, so that the whole cluster dials a missing seed about 20
// times per interval. Until the first contact, the loop also does what Serf's options demand
// (protocol/serf sections 15 and 16.1). Afterwards it dials no address that has a live member, and
// sends no join intent. Owned by Member; control thread only.
#pragma once

#include <list>

#include "core/base/hash.h"
#include "core/base/rng.h"
#include "node/member/base/hash_index.h"
#include "node/member/commands/timer.h"
#include "node/member/join/joiner.h"

namespace starling::member {

class JoinLoop {
 public:
  struct FormerPeer {
    std::string name;
    Endpoint endpoint;
  };
  struct Options {
    std::vector<std::string> start_join = {};  // one of these must be reached at the first attempt
    std::vector<std::string> retry_join = {};
    std::vector<FormerPeer> earlier = {};  // the peers of the previous run, in the order to try
    Duration retry_interval = std::chrono::seconds(30);
    int retries_max = 0;  // gives up on retry_join after this many intervals; 0: never
    bool replay = false;  // deliver events from before the first join
    // If false, the loop retries only at retry_interval, and ends with the first contact.
    bool auto_rejoin = true;
    // How long a former peer stays a candidate while there are live peers.
    Duration remembered_for = std::chrono::hours(24);
    // Returns true for a further address on which this member listens.
    std::function<bool(const Endpoint&)> is_own = [](const Endpoint&) { return false; };
    std::uint64_t seed = 0;
    // Receives the result of start_join, possibly during start(). After an error, the loop ends.
    Joiner::Done on_started = [](std::size_t, const Error&) {};
    std::function<void()> on_exhausted = [] {};  // see retries_max
  };
  // The lookups that a Host should run at once, so that one that hangs does not block the others.
  static constexpr std::size_t concurrent_lookups = 4;

  // A seed that returns without its state must wait this long for its peers before it serves.
  static Duration missing_seed_interval(Duration retry_interval) {
    return std::min<Duration>(retry_interval, std::chrono::seconds(10));
  }

  // `own` is the advertised address. The references must outlive the loop.
  JoinLoop(Context& context, Joiner& joiner, const Endpoint& own)
      : context_(context), joiner_(joiner), own_(own) {}

  // Call at most once. `members` is read only during the call.
  void start(Options options, const MembersMirror& members);
  // Starts no further attempt.
  void stop() { running_ = false; }
  // Call for each member event, with the row's earlier status and address.
  void on_member(const events::Member& event, MemberStatus before, const Endpoint& was_at);
  // Reports that a seed in another cell has no live member. The loop then checks it from a timer,
  // unless it has done so within half of missing_seed_interval().
  void report_missing(std::string_view target);
  // Reports that a seed has responded to the fleet, which checks the seeds instead of the loop.
  void report_heard(std::string_view target);
  // Whether the first attempts have ended, successfully or not.
  bool has_tried() const;
  // Returns the argument `replay` for Joiner::dial().
  bool keeps_old_events() const {
    return options_.replay || !options_.earlier.empty() || joiner_.has_joined();
  }
  // Whether a seed has failed an attempt, and has never responded. It may be in another part of the
  // cluster. Requires Options::auto_rejoin.
  bool has_silent_seed() const;
  // Whether another live member has this address. Requires Options::auto_rejoin.
  bool has_peer_at(const Endpoint& endpoint) const;

 private:
  // A sample of this size finds the other side of a partition.
  static constexpr std::size_t former_peers_max = 1'024;
  enum class Contact : std::uint8_t { untried, silent, heard };  // the best result so far
  struct Candidate {
    std::string name;        // the target of a seed, or the name of a former peer
    Endpoint endpoint = {};  // of a former peer, like `expires`
    Instant expires = {};
    bool first_contact = false;  // Serf would try it, even if it has a live member
    bool busy = false;
    Contact contact = Contact::untried;  // of a seed
    bool missing = true;                 // it has no live member
    std::vector<Endpoint> live = {};     // the addresses of a seed that have one
    // The backoff: the next attempt follows `last` by `jitter` times `pause`, before scaling.
    Instant last = {};
    Duration pause = {};
    double jitter = 0;

    void note(bool heard) { contact = std::max(contact, heard ? Contact::heard : Contact::silent); }
  };

  void add_seeds();
  void add_peer(std::string_view name, const Endpoint& at);
  void remove_peer(const Endpoint& at);
  void restart(Candidate& candidate);
  void back_off(Candidate& candidate);
  Duration seed_pause_max(const Candidate& seed) const;
  Instant due(const Candidate& candidate) const;
  void step();
  void step_former_peers(Instant now);
  void retry_join(const std::vector<Candidate*>& seeds);
  void on_retry_result(std::size_t reached, const Error& error);
  void check_seed(Candidate& seed);
  void rejoin(Candidate& peer);
  void dial(const Endpoint& endpoint, std::function<void(bool reached)> done);
  void release(Candidate& candidate);

  Context& context_;
  Joiner& joiner_;
  const Endpoint own_;
  Options options_;
  Rng rng_{0};
  Timer timer_{context_, [this] { step(); }};
  bool running_ = false;
  std::list<Candidate> seeds_, former_peers_;
  struct EndpointHash {
    std::uint64_t seed;  // keeps a peer from choosing addresses that collide
    std::size_t operator()(const Endpoint& at) const {
      return hash_bytes(at.address.bytes(), seed + at.port);
    }
  };
  // The number of live members at each other address.
  CountedSet<Endpoint, EndpointHash> peers_;
  std::int64_t retry_results_ = 0;
  Instant give_up_at_ = Instant::max();
};

}  // namespace starling::member
