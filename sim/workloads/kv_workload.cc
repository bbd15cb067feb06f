#include "sim/workloads/kv_workload.h"

#include <algorithm>

#include "sim/world/node_host.h"

namespace starling::sim {

namespace {
constexpr int kv_writes_per_run = 24;
constexpr std::uint64_t kv_shared_keys = 3;  // few keys, so that writes conflict
// An empty replica syncs only twice a minute, and its random peer may be empty too. The timeout
// therefore allows for several attempts.
constexpr Duration kv_convergence_timeout = std::chrono::minutes(3);
constexpr Duration kv_ttl_max = std::chrono::seconds(20);
constexpr Duration kv_check_interval = std::chrono::milliseconds(500);
constexpr Duration kv_saving_time = std::chrono::seconds(1);
}  // namespace

void KvWorkload::configure(NodeId node, NodeSetup& setup) {
  setup.kv = !is_serf_peer(world_.options(), node);
  setup.on_kv_change = std::bind_front(&KvWorkload::on_entry, this, node);
}

void KvWorkload::on_start(NodeId node, NodeHost& host) {
  if (world_.clock_error(node) > Duration{})
    started_fast_[world_.process(node)] = world_.clock_error(node);
  if (!host.store) return;
  host.store->replica().map().for_each([&](const kv::MapEntry& entry) { on_entry(node, entry); });
}

std::vector<NodeId> KvWorkload::replicas() const {
  std::vector<NodeId> nodes = world_.running_nodes();
  std::erase_if(nodes, [this](NodeId node) { return !world_.host(node)->store; });
  return nodes;
}

KvWorkload::Written* KvWorkload::origin_of(const kv::MapEntry& entry) {
  const auto matches = [&](const Written& write, kv::Timestamp timestamp) {
    if (entry.key != write.key) return false;
    if (write.timestamp == kv::Timestamp{}) return true;
    if (!sign && entry.writer != name_of(write.writer.node)) return false;
    // The tombstone of a value that has expired in a file has the preceding timestamp.
    if (entry.deleted && !write.deletes)
      return write.ttl != Duration{} && to_number(timestamp) - to_number(entry.timestamp) <= 1;
    return entry.timestamp == timestamp && entry.value == write.value &&
           entry.deleted == write.deletes;
  };
  for (Written& write : written_) {
    if (matches(write, write.timestamp)) return &write;
  }
  // A replica corrects the timestamps of a wrong time. Two deletes differ only in their times.
  const auto distance = [&](const Written& write) {
    const std::uint64_t true_us = simulated_wall_us(nullptr, write.at);
    return std::max(true_us, to_number(entry.timestamp)) -
           std::min(true_us, to_number(entry.timestamp));
  };
  Written* nearest = nullptr;
  for (Written& write : written_) {
    if (write.wrong_timestamp && matches(write, entry.timestamp) &&
        (nearest == nullptr || distance(write) < distance(*nearest)))
      nearest = &write;
  }
  return nearest;
}

void KvWorkload::on_entry(NodeId node, const kv::MapEntry& entry) {
  Written* const write = origin_of(entry);
  if (write == nullptr) return world_.violate(Rule::unexpected_entry, node, std::string(entry.key));
  const std::size_t number = static_cast<std::size_t>(write - written_.data());
  const std::size_t replaced = std::exchange(held_[{world_.process(node), write->key}], number);
  if (replaced > number && write->is_ordered_with(written_[replaced]))
    world_.violate(Rule::earlier_write_wins, node, write->key);
  for (Written& earlier : written_) {  // the entry also stands for those that it supersedes
    if (earlier.key == write->key && earlier.timestamp < entry.timestamp && !earlier.lost)
      earlier.copies.emplace(node, world_.now());
  }
  write->copies.emplace(node, world_.now());
  write->lost = false;
  write->shared |= node != write->writer.node;
  world_.report().add(Count::kv_entries_received, node != write->writer.node);
  if (std::ranges::all_of(replicas(), [&](NodeId each) { return write->copies.contains(each); }))
    write->everywhere_at = std::min(write->everywhere_at, world_.now());
}

void KvWorkload::on_exit(NodeId node, Exit how) {
  const bool peer_stays = std::ranges::any_of(replicas(), [&](NodeId peer) {
    return peer != node && !world_.leaving(peer) && world_.host(peer)->ready();
  });
  const bool has_file = world_.host(node)->node.kv_file.enabled();
  const Instant saved_until = std::min(
      world_.disk(node).faulty_since() - kv_saving_time,
      how >= Exit::crash ? world_.responsive_until(node) - kv_saving_time : Instant::max());
  const auto is_peer = [&](NodeId each) { return each != node; };
  const bool only_serf_stays = std::ranges::none_of(replicas(), is_peer) &&
                               std::ranges::any_of(world_.running_nodes(), is_peer);
  for (Written& write : written_) {
    if (only_serf_stays) write.online_at = Instant::max();
    const auto copy = write.copies.find(node);
    if (copy == write.copies.end()) continue;
    const bool own = write.writer == world_.process(node) && !write.shared;
    const bool handed_over = peer_stays && (how == Exit::leave || (how == Exit::stop && own));
    if (!handed_over && has_file && copy->second < saved_until) continue;
    write.copies.erase(copy);
    write.lost = !handed_over && write.copies.empty();
  }
}

void KvWorkload::on_disk_lost(NodeId node) {
  for (Written& write : written_)
    write.lost |= write.copies.erase(node) > 0 && write.copies.empty();
}

void KvWorkload::schedule_for(Duration length) {
  for (int i = 0; i < kv_writes_per_run; ++i) {
    world_.at_instant(world_.now() + random_.between(Duration::zero(), length), [this] {
      if (const auto node = world_.pick_responsive(random_)) write(*node);
    });
  }
}

Error KvWorkload::write(NodeId node) {
  node::Store* const store = world_.host(node)->store.get();
  if (store == nullptr) return {};
  const bool shared = random_.chance(0.5), deletes = shared && random_.chance(0.2);
  const std::string number = std::to_string(written_.size());
  // Some values are so long that two do not fit into one direct message.
  const std::string filler(random_.chance(0.3) ? 900 : 0, 'v');
  written_.push_back(
      {.key = shared ? "shared-" + std::to_string(random_.below(kv_shared_keys)) : "key-" + number,
       .value = deletes ? "" : number + filler,
       .deletes = deletes,
       .ttl = random_.chance(0.15) && !deletes ? random_.between(kv_check_interval, kv_ttl_max)
                                               : Duration{},
       .writer = world_.process(node),
       .at = world_.now(),
       .wrong_clock = world_.clock_error(node) != Duration{}});
  Written& write = written_.back();
  kv::LwwMap::Write request{
      .key = write.key, .value = write.value, .deletes = deletes, .ttl = write.ttl};
  const std::string value = sign ? sign(node, request) : write.value;
  request.value = value;
  const std::optional<kv::MapEntry> held = read(node, write.key);
  const kv::Timestamp replaced = held.value_or(kv::MapEntry{}).timestamp;
  write.replaces_waiting = is_waiting(held);
  const std::uint64_t lowered = store->replica().counters().timestamps_lowered;
  const auto entry = store->write(request);
  if (!entry) {
    written_.pop_back();
    return deletes && held.value_or(kv::MapEntry{.deleted = true}).deleted ? Error()
                                                                           : entry.error();
  }
  write.timestamp = entry->timestamp;
  const auto fast = started_fast_.find(write.writer);
  write.waits = sign && fast != started_fast_.end() && fast->second == world_.clock_error(node) &&
                is_in_future(kv::Timestamp{to_number(write.timestamp) - kv::timestamp_skew_us_max});
  write.wrong_timestamp =
      !sign && to_number(entry->timestamp) != simulated_wall_us(nullptr, world_.now());
  if (world_.leaving(node))
    world_.violate(Rule::exit_failed, node, "it has accepted a write during its exit");
  // The write can be the replica's first call since a vote, and then corrects that entry first.
  const bool corrected = store->replica().counters().timestamps_lowered > lowered &&
                         is_in_future(replaced) &&
                         store->replica().map().past(write.key).has(replaced);
  if (write.timestamp <= replaced && !write.replaces_waiting && !corrected)
    world_.violate(Rule::earlier_write_wins, node,
                   write.key + " may lose to the entry that it replaces");
  world_.trace().note(world_.now(), "kv write " + name_of(node) + " " + write.key + "=" + number);
  world_.report().add(Count::kv_store_writes);
  return {};
}

std::optional<kv::MapEntry> KvWorkload::read(NodeId node, const std::string& key) {
  return world_.host(node)->store->replica().map().find(key);
}

bool KvWorkload::is_in_future(kv::Timestamp timestamp) const {
  return to_number(timestamp) > simulated_wall_us(nullptr, world_.now());
}

bool KvWorkload::is_waiting(const std::optional<kv::MapEntry>& entry) {
  const Written* const write =
      entry && is_in_future(entry->timestamp) ? origin_of(*entry) : nullptr;
  return write != nullptr && write->waits;
}

std::optional<Violation> KvWorkload::check(NodeId node, const Written& write) {
  if (write.lost || (write.waits && is_in_future(write.timestamp) && !write.copies.contains(node)))
    return std::nullopt;
  const auto violation = [&](Rule rule, const char* text) {
    return Violation{rule, world_.now(), node,
                     member::format_text("{}={} from {} {}", write.key, &write - written_.data(),
                                         name_of(write.writer.node), text)};
  };
  const auto entry = read(node, write.key);
  const Written* const held = entry ? origin_of(*entry) : nullptr;
  if (held != nullptr && held >= &write && write.is_ordered_with(*held)) return {};
  if (held == nullptr || (held < &write && held->timestamp < write.timestamp))
    return violation(Rule::write_lost, "is missing");
  if (!write.is_ordered_with(*held) && !(write.replaces_waiting && held < &write && held->waits &&
                                         held->writer.node == write.writer.node))
    return std::nullopt;
  return violation(Rule::earlier_write_wins, "has lost to an earlier write");
}

void KvWorkload::expect_loaded(NodeId node, Instant started) {
  if (!world_.host(node)->store) return;
  for (Written& write : written_) {
    if (write.everywhere_at > started - kv_saving_time) continue;
    if (write.online_at > started - kv_saving_time && !write.copies.contains(node)) continue;
    write.online_at = std::min(write.online_at, world_.now());
    if (const auto found = check(node, write); found && found->rule == Rule::write_lost)
      return world_.violate(Rule::ready_without_keys, node, found->text);
  }
}

void KvWorkload::expect_expired(NodeId node, const std::function<Duration(Instant)>& delay_max) {
  if (!world_.host(node)->store) return;
  for (const Written& write : written_) {
    if (write.ttl == Duration{} || world_.now() <= write.at + write.ttl + delay_max(write.at))
      continue;
    if (const auto entry = read(node, write.key);
        entry && !entry->deleted && origin_of(*entry) == &write)
      world_.violate(Rule::unexpected_entry, node, write.key + " has not expired");
  }
}

void KvWorkload::expect_spread(Instant at) {
  for (const Written& write : std::ranges::equal_range(written_, at, {}, &Written::at)) {
    for (const NodeId node : replicas()) {
      if (const auto found = check(node, write); found && found->rule == Rule::write_lost)
        return world_.violate(Rule::change_late, node, found->text);
    }
  }
}

// Compares entries instead of checksums, because the checksums are under test.
std::vector<Violation> KvWorkload::check_all() {
  std::vector<Violation> found;
  const std::vector<NodeId> all = replicas();
  const auto runs = [this](const auto& copy) { return world_.running(copy.first); };
  for (const NodeId node : all) {
    for (const Written& write : written_) {
      if (!write.copies.empty() && std::ranges::none_of(write.copies, runs)) continue;
      if (auto violation = check(node, write)) {
        found.push_back(std::move(*violation));
        break;
      }
    }
    const auto differs = std::ranges::find_if(written_, [&](const Written& write) {
      const auto own = read(node, write.key);
      if (is_waiting(own) && world_.host(node)->logged("Signed entry is from the future") > 0)
        return false;
      const auto first = std::ranges::find_if(
          all, [&](NodeId each) { return !is_waiting(read(each, write.key)); });
      return first != all.end() && own != read(*first, write.key);
    });
    if (differs == written_.end()) continue;
    found.push_back({Rule::replicas_differ, world_.now(), node,
                     differs->key + " differs from another replica"});
  }
  return found;
}

void KvWorkload::expect_equal() {
  world_.await(kv_convergence_timeout, kv_check_interval, [this] { return check_all().empty(); });
  for (const Violation& each : check_all()) world_.violate(each.rule, each.observer, each.text);
  for (const NodeId node : replicas())
    expect_expired(node, [](Instant) { return expiry_delay_max; });
  world_.report().add(Count::kv_replicas_compared, replicas().size());
}

}  // namespace starling::sim
