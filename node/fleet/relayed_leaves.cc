#include "node/fleet/relayed_leaves.h"

#include <algorithm>
#include <ranges>

#include "core/swim/tree_position.h"

namespace starling::fleet {

namespace {

// The leaves of a cell share a call.
constexpr Duration batch_delay = std::chrono::milliseconds(20);
// A call tries all of them within its timeout.
constexpr std::size_t keepers_max = 32;
constexpr Duration keeper_interval = std::chrono::milliseconds(25);
constexpr std::size_t batch_leaves_max = 1024;
constexpr Duration expiry_interval = std::chrono::minutes(1);

auto key_of(const Endpoint& process, std::string_view name) {
  return std::pair(process, to_number(hash_name(name)));
}

}  // namespace

RelayedLeaves::RelayedLeaves(Topology& topology, Channels& channels, Send on_news)
    : topology_(topology),
      channels_(channels),
      context_(channels.context()),
      on_news_(std::move(on_news)),
      server_(channels,
              {.kind = ChannelKind::leave_relay,
               .handler = [this](Bytes request, const auto& reply) { serve(request, *reply); }}),
      keeper_server_(channels, {.kind = ChannelKind::leave_keeper,
                                .available = [this] { return topology_.cell().stays(); },
                                .handler = [this](Bytes request,
                                                  const auto& reply) { serve(request, *reply); }}),
      flush_(context_, [this] { flush(); }),
      inform_(context_, [this] { inform_bridges(); }),
      expire_(context_, [this] { expire(); }),
      rows_(topology.cell().mirror().changes().add([this](const auto& change) {
        if (change.event.change == MemberEventKind::join && !entries_.empty())
          revoke(key_of(change.event.endpoint, change.event.name), {});
      })),
      roles_(topology.role_changes.add([this] {
        is_loaded();
        ask_keeper();
      })),
      backbone_(topology.backbone_changes.add([this](member::Member*) {
        if (copies_ == 0u) copies_.reset();
        has_asked_keeper_ = false;
      })) {}

void RelayedLeaves::hand_over(bool own) {
  const bool adds_own = own && !std::exchange(has_own_, true);
  if (leaves_at_ && !adds_own) return;
  if (!std::exchange(leaves_at_, context_.host.now()) && !entries_.empty())
    unsent_[Path::from_member].insert_range(std::views::keys(entries_));
  const Key key = key_of(topology_.options().advertise, topology_.cell().name());
  if (adds_own) record(key, *leaves_at_, false, Path::origin);
  flush();
}

bool RelayedLeaves::is_handing_over() const {
  return leaves_at_ && context_.host.now() < *leaves_at_ + 2 * call_timeout &&
         !(unsent_.empty() && calls_.empty());
}

void RelayedLeaves::add(const member::MemberView& row, Duration age) {
  const Key key = key_of(row.endpoint, row.name);
  const Instant at = context_.host.now() - age;
  const auto kept = entries_.find(key);
  // The age is rounded, and another directory may have listed the same leave a little earlier.
  if (kept == entries_.end() || kept->second.at + Topology::start_delay < at)
    record(key, at, false, Path::from_other_cell);
}

// A member announces its leave just before its cell learns of it.
void RelayedLeaves::on_alive(const member::MemberView& row) {
  if (!entries_.empty()) revoke(key_of(row.endpoint, row.name), Topology::start_delay);
}

void RelayedLeaves::revoke(const Key& key, Duration age_min) {
  const auto kept = entries_.find(key);
  const Instant now = context_.host.now();
  if (kept != entries_.end() && !kept->second.returned && now >= kept->second.at + age_min)
    record(key, now, true, Path::origin);
}

void RelayedLeaves::record(const Key& key, Instant at, bool returned, Path path) {
  const Duration age = context_.host.now() - at;
  const auto kept = entries_.find(key);
  const std::uint64_t time_us =
      context_.time().us - static_cast<std::uint64_t>(age / std::chrono::microseconds(1));
  merge({.process = key.first,
         .name = key.second,
         .version = std::max(time_us, kept == entries_.end() ? 0 : kept->second.version + 1),
         .returned = returned,
         .age_ms = static_cast<std::uint32_t>(age / std::chrono::milliseconds(1))},
        path);
}

bool RelayedLeaves::receive(Bytes message) {
  const auto relay = read_message<LeaveRelay>(message);
  if (!relay) return false;
  for (const RelayedLeave& leave : relay->leaves) merge(leave, Path::copy);
  return true;
}

void RelayedLeaves::serve(Bytes request, Reply& reply) {
  const auto relay = read_message<LeaveRelay>(request);
  if (!relay) return reply.finish("invalid request");
  if (relay->leaves.empty()) send_all([&](const std::string& batch) { reply.send(batch); });
  for (const RelayedLeave& leave : relay->leaves) merge(leave, relay->path);
  reply.finish();
}

void RelayedLeaves::merge(const RelayedLeave& leave, Path path) {
  const Instant at = context_.host.now() - std::chrono::milliseconds(leave.age_ms);
  if (at <= horizon_) return;
  const Key key(leave.process, leave.name);
  if (const auto kept = entries_.find(key); kept != entries_.end()) {
    if (leave.version < kept->second.version) return;
    // A copy may have overtaken the call that asks this agent to pass it on.
    if (leave.version == kept->second.version && path == Path::copy) return;
  }
  entries_[key] = {leave.version, leave.returned, at};
  unsent_[leaves_at_ && path != Path::origin ? Path::from_member : path].insert(key);
  flush_.after(batch_delay);
  inform_.after(call_timeout);
  entries_.size() > leaves_max ? expire() : expire_.after(expiry_interval);
}

void RelayedLeaves::flush() {
  const auto to_bridges = [this](const std::string& batch) {
    for (const auto& [hash, bridge] : topology_.ranked_bridges()) send_to_bridge(bridge, batch);
  };
  const auto to_keeper = [this](const std::string& batch) {
    call_keepers(batch, [this](bool acked) {
      if (acked || !topology_.knows_other_cells()) return;
      context_.log.routine("leave relay")
          .info(
              "fleet: No other cell has acked a leave; a directory that has missed it may report a "
              "failure");
    });
  };
  for (const auto& [path, keys] : std::exchange(unsent_, {})) {
    encode(keys, Path::copy, on_news_);
    if (path == Path::origin) encode(keys, Path::from_member, to_bridges);
    if (path == Path::from_other_cell) encode(keys, Path::copy, to_bridges);
    if (path <= Path::from_member) encode(keys, Path::from_other_cell, to_keeper);
  }
}

void RelayedLeaves::encode(const std::set<Key>& keys, Path path, const Send& send) const {
  LeaveRelay batch{path};
  for (const Key& key : keys) {
    const auto kept = entries_.find(key);
    if (kept == entries_.end()) continue;
    const auto age_ms = (context_.host.now() - kept->second.at) / std::chrono::milliseconds(1);
    batch.leaves.push_back(
        {key.first, key.second, kept->second.version, kept->second.returned,
         static_cast<std::uint32_t>(std::min<Duration::rep>(age_ms, UINT32_MAX))});
    if (batch.leaves.size() < batch_leaves_max) continue;
    send(encode_fields(batch));
    batch.leaves.clear();
  }
  if (!batch.leaves.empty()) send(encode_fields(batch));
}

void RelayedLeaves::send_all(const Send& send) const {
  encode(std::views::keys(entries_) | std::ranges::to<std::set>(), Path::copy, send);
}

void RelayedLeaves::call(ChannelKind kind, std::vector<Endpoint> servers, std::string request,
                         std::function<void(bool)> done) {
  const auto entry = std::make_shared<std::list<Call>::iterator>();
  const auto end = [=, this](std::string_view error) {
    calls_.erase(*entry);
    done(error.empty());
  };
  *entry = calls_.emplace(calls_.end(), channels_,
                          Call::Options{.kind = kind,
                                        .servers = std::move(servers),
                                        .request = std::move(request),
                                        .failover = true,
                                        .attempt_interval = keeper_interval,
                                        .accept_timeout = call_timeout,
                                        .response_timeout = call_timeout,
                                        .response_bytes_max = 64 * leaves_max,
                                        .on_response = [this](Bytes batch) { receive(batch); },
                                        .on_end = end});
}

void RelayedLeaves::call_keepers(const std::string& request,
                                 const std::function<void(bool)>& done) {
  const auto first = std::make_shared<std::optional<bool>>();
  for (std::vector<Endpoint>& servers : keepers()) {
    call(ChannelKind::leave_keeper, std::move(servers), request, [=](bool acked) {
      if (const auto other = std::exchange(*first, acked)) done(acked || *other);
    });
  }
}

// The cells follow this one in the order of their hashes.
std::array<std::vector<Endpoint>, 2> RelayedLeaves::keepers() {
  const FleetOptions& options = topology_.options();
  const std::uint64_t own = to_number(hash_name(options.cell));
  std::array<std::set<std::pair<std::uint64_t, Endpoint>>, 2> nearest;
  const auto rank = [&](const member::MemberView& row) {
    const std::uint64_t distance =
        to_number(hash_name(find_tag(row.tags, cell_tag).value_or(""))) - own;
    auto& ranked = nearest[find_tag(row.tags, zone_tag) != options.zone];
    const bool is_full = ranked.size() == keepers_max;
    if (distance == 0 || (is_full && distance >= ranked.rbegin()->first)) return false;
    if (const auto contact = contact_of(row)) ranked.emplace(distance, contact->gossip);
    if (ranked.size() > keepers_max) ranked.erase(std::prev(ranked.end()));
    return false;
  };
  if (topology_.backbone() != nullptr)
    topology_.backbone()->mirror().any_of({.statuses = {MemberStatus::alive}}, rank);
  if (nearest[0].empty() && nearest[1].empty()) return {topology_.remote_agents(), {}};
  const auto list = std::views::values | std::ranges::to<std::vector>();
  return {nearest[0] | list, nearest[1] | list};
}

bool RelayedLeaves::has(const MissingRow& row) const {
  const Key key = key_of(row.process, row.name);
  const auto covers = [&](const auto& kept) {
    return (row.hosted || kept.first == key) && !kept.second.returned &&
           (context_.host.now() - kept.second.at) / std::chrono::seconds(1) <= row.live_age_s;
  };
  return std::any_of(entries_.lower_bound({row.process, 0}),
                     entries_.upper_bound({row.process, UINT64_MAX}), covers);
}

// The other bridges may not have noticed a restart.
bool RelayedLeaves::is_loaded() {
  if (topology_.backbone() == nullptr || copies_) return copies_.value_or(0) == 0;
  if (!topology_.has_cell_table()) return false;
  std::set<Endpoint> peers(std::from_range, topology_.siblings());
  peers.insert_range(std::views::values(topology_.ranked_bridges()));
  peers.erase(topology_.options().advertise);
  copies_ = peers.size();
  for (const Endpoint& peer : peers) {
    call(ChannelKind::leave_relay, {peer}, encode_fields(LeaveRelay{}), [this](bool) {
      --*copies_;
      revoke_returned();
    });
  }
  return peers.empty();
}

// It has the leaves of an earlier run of this cell, whose members may have returned.
void RelayedLeaves::ask_keeper() {
  if (!topology_.connected() || !topology_.has_listed_other_cells() || leaves_at_ ||
      std::exchange(has_asked_keeper_, true))
    return;
  call_keepers(encode_fields(LeaveRelay{}), [this](bool acked) {
    has_asked_keeper_ = acked;
    revoke_returned();
  });
}

void RelayedLeaves::revoke_returned() {
  if (entries_.empty()) return;
  topology_.cell().mirror().any_of({.statuses = {MemberStatus::alive}}, [this](const auto& row) {
    on_alive(row);
    return false;
  });
}

void RelayedLeaves::send_to_bridge(const Endpoint& bridge, const std::string& batch) {
  if (bridge == topology_.options().advertise) return;
  call(ChannelKind::leave_relay, {bridge}, batch, [this, bridge](bool acked) {
    if (!acked) informed_.erase(bridge);
  });
}

void RelayedLeaves::inform_bridges() {
  if (entries_.empty() || leaves_at_) return;
  inform_.after(call_timeout);
  const std::set<Endpoint> earlier = std::exchange(informed_, {});
  for (const auto& [hash, bridge] : topology_.ranked_bridges()) {
    informed_.insert(bridge);
    if (!earlier.contains(bridge))
      send_all(std::bind_front(&RelayedLeaves::send_to_bridge, this, bridge));
  }
}

void RelayedLeaves::expire() {
  const Duration timeout = topology_.cell().engine().options().serf.tombstone_timeout;
  horizon_ = std::max(horizon_, context_.host.now() - timeout);
  if (entries_.size() > leaves_max) {
    std::vector<Instant> times;
    for (const auto& [key, entry] : entries_) times.push_back(entry.at);
    std::ranges::nth_element(times, times.begin() + leaves_max / 2);
    horizon_ = std::max(horizon_, times[leaves_max / 2]);
    context_.log.refused("limit:relayed_leaves")
        .warn(
            "fleet: Dropped the older half of the relayed leaves; start any directory that is "
            "down");
  }
  std::erase_if(entries_, [this](const auto& entry) { return entry.second.at <= horizon_; });
  if (!entries_.empty()) expire_.after(expiry_interval);
}

}  // namespace starling::fleet
