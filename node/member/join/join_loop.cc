#include "node/member/join/join_loop.h"

#include <algorithm>
#include <map>

#include "core/base/endpoint.h"
#include "node/member/base/address_text.h"
#include "node/member/base/durations.h"

namespace starling::member {
namespace {

constexpr Duration first_pause = std::chrono::seconds(1);
constexpr Duration partition_check_interval = std::chrono::minutes(5);
constexpr Duration scaled_pause_max = std::chrono::years(1);
// A member without peers dials this many addresses of a seed, and this many former peers per pause.
// That is enough for members that start together to form one cluster.
constexpr std::size_t dials_alone = 3;
// Above these numbers of peers, pauses grow in proportion: for a missing seed, and otherwise.
constexpr double seed_dialers = 16, partition_checkers = 300;

Endpoint unmapped_endpoint(const Endpoint& endpoint) {
  return {unmapped(endpoint.address), endpoint.port};
}

Duration scaled_pause(Duration pause, double factor) {
  return pause * factor < scaled_pause_max ? std::chrono::duration_cast<Duration>(pause * factor)
                                           : scaled_pause_max;
}

}  // namespace

void JoinLoop::start(Options options, const MembersMirror& members) {
  options_ = std::move(options);
  rng_ = Rng(options_.seed);
  running_ = true;
  peers_ = decltype(peers_)(members.capacity(), {options_.seed});
  MembersMirror::Walk walk;
  members.visit_more(walk, SIZE_MAX, [this](const MemberView& row) {
    if (options_.auto_rejoin && is_live_status(row.status)) add_peer(row.name, row.endpoint);
  });
  for (const FormerPeer& peer : options_.earlier) {
    former_peers_.push_back({.name = peer.name,
                             .endpoint = unmapped_endpoint(peer.endpoint),
                             .expires = context_.host.now() + options_.remembered_for,
                             .first_contact = true});
    restart(former_peers_.back());
  }
  step();
  const auto results = std::make_shared<std::map<std::string, bool>>();  // by target
  const auto started = [this, results](std::size_t reached, const Error& error) {
    options_.on_started(reached, error);
    error.empty() ? add_seeds() : stop();
    for (Candidate& seed : seeds_) {
      if (results->contains(seed.name)) seed.note(results->at(seed.name));
    }
  };
  if (options_.start_join.empty()) return started(0, {});
  const auto on_target = [this, results](std::size_t target, bool reached) {
    (*results)[options_.start_join[target]] = reached;
  };
  joiner_.join({.targets = options_.start_join,
                .replay = options_.replay,
                .on_target = on_target,
                .done = started});
}

void JoinLoop::add_seeds() {
  for (const std::string& target : options_.retry_join)
    seeds_.push_back({.name = target, .first_contact = true});
  for (const std::string& target : options_.start_join) {
    if (std::ranges::count(seeds_, target, &Candidate::name) > 0) continue;
    seeds_.push_back({.name = target});
    restart(seeds_.back());
  }
  if (options_.retries_max > 0)
    give_up_at_ = context_.host.now() + scaled_pause(options_.retry_interval, options_.retries_max);
  step();
}

bool JoinLoop::has_tried() const {
  return (options_.retry_join.empty() || retry_results_ > 0) &&
         std::ranges::none_of(former_peers_, &Candidate::first_contact);
}

bool JoinLoop::has_silent_seed() const {
  return options_.auto_rejoin &&
         std::ranges::count(seeds_, Contact::silent, &Candidate::contact) > 0;
}

// ---- live addresses -----------------------------------------------------------------------------

bool JoinLoop::has_peer_at(const Endpoint& endpoint) const {
  return peers_.contains(unmapped_endpoint(endpoint));
}

void JoinLoop::on_member(const events::Member& event, MemberStatus before, const Endpoint& was_at) {
  if (!running_ || !options_.auto_rejoin) return;
  const bool reaped = event.change == MemberEventKind::reap;
  if (is_live_status(event.status) && !reaped) add_peer(event.name, event.endpoint);
  if (is_live_status(before)) remove_peer(unmapped_endpoint(was_at));
  // The engine reconnects to a failed member until it reaps it.
  const Endpoint at = unmapped_endpoint(event.endpoint);
  if (!reaped || before != MemberStatus::failed || at == unmapped_endpoint(own_)) return;
  if (std::ranges::find(former_peers_, at, &Candidate::endpoint) != former_peers_.end()) return;
  if (former_peers_.size() >= former_peers_max)
    former_peers_.erase(std::ranges::find(former_peers_, false, &Candidate::busy));
  former_peers_.push_back({.name = std::string(event.name),
                           .endpoint = at,
                           .expires = context_.host.now() + options_.remembered_for});
  restart(former_peers_.back());
  former_peers_.back().pause = options_.retry_interval;
}

void JoinLoop::add_peer(std::string_view name, const Endpoint& at) {
  if (unmapped_endpoint(at) != unmapped_endpoint(own_) && !context_.host.hosts(name))
    peers_.add(unmapped_endpoint(at));
}

void JoinLoop::remove_peer(const Endpoint& at) {
  if (!peers_.remove(at)) return;
  for (Candidate& seed : seeds_) {
    const bool lost = std::erase(seed.live, at) > 0 && seed.live.empty();
    seed.missing |= lost;
    if (lost || peers_.empty()) restart(seed);
  }
  if (!peers_.empty() || (seeds_.empty() && former_peers_.empty())) return;
  for (Candidate& former : former_peers_) restart(former);
  context_.log.routine("auto-rejoin")
      .info("agent: No live peers, trying to rejoin: addresses={}",
            seeds_.size() + former_peers_.size());
}

// ---- the schedule -------------------------------------------------------------------------------

// All members see a departure at once, so their first attempts cover the whole pause.
void JoinLoop::restart(Candidate& candidate) {
  candidate.last = context_.host.now();
  candidate.pause = first_pause;
  candidate.jitter = rng_.uniform();
  timer_.after({});
}

void JoinLoop::report_missing(std::string_view target) {
  const auto seed = std::ranges::find(seeds_, target, &Candidate::name);
  if (seed == seeds_.end() || seed->first_contact ||
      context_.host.now() < seed->last + missing_seed_interval(options_.retry_interval) / 2)
    return;
  seed->jitter = 0;
  timer_.after({});
}

void JoinLoop::report_heard(std::string_view target) {
  const auto seed = std::ranges::find(seeds_, target, &Candidate::name);
  if (seed != seeds_.end()) seed->note(true);
}

void JoinLoop::back_off(Candidate& candidate) {
  candidate.busy = true;
  candidate.last = context_.host.now();
  candidate.pause = std::max(first_pause, scaled_pause(candidate.pause, 2));
  candidate.jitter = 0.5 + rng_.uniform() / 2;
}

// A restarted seed waits only this long for the members of its cluster.
Duration JoinLoop::seed_pause_max(const Candidate& seed) const {
  const bool is_new = seed.first_contact && peers_.empty() && options_.earlier.empty();
  return is_new ? options_.retry_interval : missing_seed_interval(options_.retry_interval);
}

Instant JoinLoop::due(const Candidate& candidate) const {
  const bool is_seed = candidate.endpoint.address.empty();
  if (candidate.first_contact && (!is_seed || candidate.pause == Duration::zero())) return {};
  if (!options_.auto_rejoin) {
    if (!candidate.first_contact) return Instant::max();
    return candidate.last + scaled_pause(options_.retry_interval, 1 + candidate.jitter / 10);
  }
  const bool urgent =
      peers_.empty() || (is_seed ? candidate.missing : former_peers_.size() > peers_.size());
  const Duration urgent_pause = is_seed ? seed_pause_max(candidate) : options_.retry_interval;
  const Duration pause =
      std::min(candidate.pause, urgent ? urgent_pause : partition_check_interval);
  double scale = std::max(
      1.0, static_cast<double>(peers_.size()) / (urgent ? seed_dialers : partition_checkers));
  if (!is_seed)
    scale *= static_cast<double>(peers_.empty() ? 1 + former_peers_.size() / dials_alone
                                                : former_peers_.size());
  const Instant next = candidate.last + scaled_pause(pause, scale * candidate.jitter);
  return candidate.first_contact && candidate.last < give_up_at_ ? std::min(next, give_up_at_)
                                                                 : next;
}

void JoinLoop::step() {
  if (!running_) return;
  const Instant now = context_.host.now();
  // Pauses shrink when peers depart.
  if (options_.auto_rejoin && (!seeds_.empty() || !former_peers_.empty()))
    timer_.after(missing_seed_interval(options_.retry_interval));
  step_former_peers(now);
  std::vector<Candidate*> retried;
  for (Candidate& seed : seeds_) {
    if (seed.busy) continue;
    if (const Instant at = due(seed); at > now) {
      timer_.at(at);
    } else {
      seed.first_contact ? retried.push_back(&seed) : check_seed(seed);
    }
  }
  if (!retried.empty()) retry_join(retried);
}

// Starts at most one dial, because one peer supplies the addresses of all others.
void JoinLoop::step_former_peers(Instant now) {
  std::erase_if(former_peers_, [&](const Candidate& peer) {
    return !peer.busy && !peer.first_contact &&
           (peers_.contains(peer.endpoint) || (!peers_.empty() && peer.expires < now));
  });
  Candidate* first = nullptr;
  Instant first_due = Instant::max(), not_before{};
  std::size_t dialing = 0;
  for (Candidate& peer : former_peers_) {
    if (peer.busy) {
      ++dialing;
      not_before = std::max(not_before, peer.last + Joiner::step_delay);
    } else if (const Instant at = due(peer); at < first_due) {
      first = &peer;
      first_due = at;
    }
  }
  if (dialing >= joiner_.steps_max() / 2) return;
  if (const Instant at = std::max(first_due, not_before); at > now) return timer_.at(at);
  rejoin(*first);
  timer_.after(Joiner::step_delay);
}

void JoinLoop::release(Candidate& candidate) {
  candidate.busy = false;
  timer_.after({});
}

// ---- attempts -----------------------------------------------------------------------------------

void JoinLoop::retry_join(const std::vector<Candidate*>& seeds) {
  context_.log.info("agent: Joining cluster...(replay: {})", options_.replay);
  std::vector<std::string> targets;
  for (Candidate* seed : seeds) {
    back_off(*seed);
    // The seeds stay in one join, unless some are slow.
    seed->last = seeds.front()->last;
    seed->jitter = seeds.front()->jitter;
    targets.push_back(seed->name);
  }
  const auto on_target = [this, seeds](std::size_t target, bool reached) {
    for (Candidate& seed : seeds_) seed.first_contact &= !reached;
    seeds[target]->note(reached);
    release(*seeds[target]);
  };
  joiner_.join({.targets = std::move(targets),
                .replay = options_.replay,
                .partial = seeds.size() < options_.retry_join.size(),
                .on_target = on_target,
                .done = std::bind_front(&JoinLoop::on_retry_result, this)});
}

void JoinLoop::on_retry_result(std::size_t reached, const Error& error) {
  ++retry_results_;
  if (error.empty())
    return context_.log.info("agent: Join completed. Synced with {} initial agents", reached);
  if (!running_ || !seeds_.front().first_contact) return;
  if (retry_results_ > options_.retries_max && context_.host.now() >= give_up_at_) {
    context_.log.err("agent: maximum retry join attempts made, exiting");
    stop();
    return options_.on_exhausted();
  }
  const Duration pause = options_.auto_rejoin
                             ? std::min(seeds_.front().pause, seed_pause_max(seeds_.front()))
                             : options_.retry_interval;
  context_.log.warn("agent: Join failed: {}, retrying in {}", error.text, format_duration(pause));
}

// Resolves the seed again, because a name can gain addresses.
void JoinLoop::check_seed(Candidate& seed) {
  back_off(seed);
  const auto resolved = [this, &seed](const Lookup::Answer& answer) {
    if (!answer) {
      context_.log.routine("auto-rejoin")
          .debug("agent: Failed to rejoin through {}: {}", seed.name, answer.error());
      seed.note(false);
      return release(seed);
    }
    std::vector<Endpoint> unknown;
    seed.live.clear();
    for (const Endpoint& endpoint : answer->endpoints) {
      const Endpoint at = unmapped_endpoint(endpoint);
      const bool live = peers_.contains(at) || at == unmapped_endpoint(own_) || options_.is_own(at);
      (live ? seed.live : unknown).push_back(at);
    }
    seed.missing = seed.live.empty() && !unknown.empty();
    if (!seed.live.empty()) seed.note(true);
    if (unknown.empty() || !running_) return release(seed);
    rng_.shuffle(std::span(unknown));
    unknown.resize(std::min(unknown.size(), peers_.empty() ? dials_alone : 1));
    const auto left = std::make_shared<std::size_t>(unknown.size());
    for (const Endpoint& at : unknown) {
      dial(at, [this, &seed, at, left](bool reached) {
        // The seed stays missing until the next check, because it may be about to exit.
        if (reached) seed.live.push_back(at);
        seed.note(reached);
        if (--*left == 0) release(seed);
      });
    }
  };
  context_.resolve({.target = seed.name,
                    .default_port = joiner_.default_port(),
                    .background = true,
                    .done = resolved});
}

void JoinLoop::rejoin(Candidate& peer) {
  back_off(peer);
  const std::string text = peer.name + ": " + format_endpoint(peer.endpoint);
  if (peer.first_contact)
    context_.log.routine("rejoin").info("serf: Attempting re-join to previously known node: {}",
                                        text);
  dial(peer.endpoint, [this, &peer, text](bool reached) {
    release(peer);
    if (!std::exchange(peer.first_contact, false)) return;
    if (reached) {
      for (Candidate& other : former_peers_) other.first_contact = false;
      context_.log.info("serf: Re-joined to previously known node: {}", text);
    } else if (std::ranges::none_of(former_peers_, &Candidate::first_contact)) {
      context_.log.warn("serf: Failed to re-join any previously known node");
    }
  });
}

void JoinLoop::dial(const Endpoint& endpoint, std::function<void(bool reached)> done) {
  joiner_.dial(endpoint, keeps_old_events(), [=, this](const events::Done& answer) {
    context_.log.routine("auto-rejoin")
        .debug("agent: Partition check of {}: {}", format_endpoint(endpoint),
               to_text(answer.result));
    done(answer.result == CommandResult::ok);
  });
}

}  // namespace starling::member
