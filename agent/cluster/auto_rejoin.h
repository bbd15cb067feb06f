// Reunion: finds the cluster again, for as long as that takes.
//
// A join is tried when the agent starts. Afterwards every other member may go, return elsewhere, or
// have been out of reach at that moment, and nobody would ever ask again. So an agent that is the
// only living member looks for others: at the places of -join and -retry-join, whose names are
// looked up anew each time, at those of its earlier life, and of members that it has forgotten
// without a goodbye. The pauses grow to `pause_alone_max`; it never gives up.
//
// Agents that have found somebody may still be on islands, each with some members. So now and then
// each tries one place where no living member is. All agents together do so about once a second,
// however many they are, and each at most every five minutes; or every `pause_alone_max`, if more
// members of the past are missing than there are living ones.
//
// A place where a living member or we ourselves are is never dialled. A success is a push/pull and
// nothing is announced, as when Serf reconnects. Owned by the agent, control thread only.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "agent/cluster/engine_runner.h"
#include "agent/dns/resolver.h"
#include "agent/log/log.h"
#include "agent/members/mirror.h"
#include "core/base/rng.h"

namespace starling::agent {

class AutoRejoin {
 public:
  struct Options {
    std::vector<std::string> configured;  // as for a join
    std::vector<std::string> earlier;     // "ip:port" of members of an earlier life
    std::uint16_t default_port = 0;
    // Whether we listen there; living members are known anyhow.
    std::function<bool(const Endpoint&)> is_own = [](const Endpoint&) { return false; };
    bool replay = false;  // events from before the first meeting are wanted
    Duration pause_min = std::chrono::seconds(1);
    Duration pause_alone_max = std::chrono::seconds(30);
    // How long members of the past are looked for while there are others; Serf's reconnect_timeout.
    Duration remembered_for = std::chrono::hours(24);
    std::uint64_t seed = 0;
  };

  // Names that are looked up at once in one try; a further thread lets a try go on while one hangs.
  static constexpr std::size_t look_ups_at_once = 4;

  // `resolver` is for nothing else: without a name server it is busy all the time, and a join that
  // somebody asks for must not wait behind that. `found` is called when an agent that looked for
  // others, being alone, is so no more.
  AutoRejoin(EngineRunner& engine, Resolver& resolver, const MembersMirror& members, Log& log,
             Options options, std::function<void()> found);
  AutoRejoin(const AutoRejoin&) = delete;
  AutoRejoin& operator=(const AutoRejoin&) = delete;

  // To be called about once a second. `others`: living members that are not hosted here.
  void look(Instant now, std::size_t others);
  // A member that was lost, not one that left, has been forgotten by the engine.
  void remember(Instant now, const Endpoint& endpoint);
  // We leave: nobody is looked for any more.
  void stop() { stopped_ = true; }

  bool looking() const { return dials_ > 0 || !look_ups_.empty(); }
  // How long to wait after a try at most. `missing`: members of the past that are not here.
  Duration pause_max(std::size_t others, std::size_t missing) const;

 private:
  static constexpr std::size_t remembered_max = 1024;
  struct Remembered {
    Endpoint place;
    Instant until;
  };

  void take_earlier(Instant now);
  void forget_found(Instant now);
  void begin(std::size_t others);
  void set_pause(Instant now, Duration pause);
  void look_at(const std::string& place, std::size_t dials_max);
  void dial(const Endpoint& endpoint);
  std::vector<Endpoint> without_living(std::vector<Endpoint> endpoints) const;

  EngineRunner& engine_;
  Resolver& resolver_;
  const MembersMirror& members_;
  Log& log_;
  const Options options_;
  std::function<void()> found_;
  Rng rng_;

  std::vector<std::string> configured_;  // in random order, like the others
  std::vector<Remembered> remembered_;   // not living, as far as we knew at the last try
  std::size_t next_configured_ = 0, next_remembered_ = 0;  // counted on, modulo the sizes
  bool turn_of_remembered_ = false;  // on an island, where one place is tried a time

  bool began_ = false;
  bool alone_ = true;
  bool looked_alone_ = false;
  bool met_ = false;  // somebody, in this life or, by the snapshot's clocks, in the last
  bool stopped_ = false;
  std::size_t dials_ = 0;           // under way: the next try waits for them
  std::set<std::string> look_ups_;  // under way: the next try leaves them out
  Duration pause_{};
  Instant next_{};
};

}  // namespace starling::agent
