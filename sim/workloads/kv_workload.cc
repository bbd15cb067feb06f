#include "sim/workloads/kv_workload.h"

#include <algorithm>
#include <set>

#include "node/kv/kv_replica.h"
#include "sim/workloads/application_sender.h"
#include "wire/stamp.h"

namespace starling::sim {

namespace {
constexpr int kv_writes_per_run = 12;
constexpr std::uint64_t kv_key_count = 4;  // few keys, so that writes conflict
// An empty replica syncs only twice a minute, and its random peer may be empty too. The timeout
// therefore allows for several attempts.
constexpr Duration kv_convergence_timeout = std::chrono::minutes(3);
constexpr Duration kv_ttl_max = std::chrono::seconds(20);
constexpr Duration kv_check_interval = std::chrono::milliseconds(500);

// Also true for a fragment, whose kind is known only after reassembly.
bool is_kv_message(Bytes content) {
  return !content.empty() &&
         static_cast<DirectMessageKind>(content[0]) >= DirectMessageKind::kv_checksums;
}

bool concerns_kv(const Event& event) {
  if (const auto* const message = event.as<events::DirectMessage>()) {
    return is_kv_message(message->content);
  }
  if (const auto* const user = event.as<events::User>()) {
    return !user->stamp.empty() && stamp_kind(user->stamp) == StampKind::kv;
  }
  return event.as<events::Done>() || event.as<events::Member>();
}
}  // namespace

struct KvWorkload::Written {
  std::string key, value, writer;
  bool deletes = false;
  Duration ttl{};
  kv::Timestamp timestamp{};  // 0 while the write is in progress

  bool is(const kv::MapEntry& entry) const {
    const bool expired = ttl != Duration{} && entry.deleted;
    return entry.key == key && entry.writer == writer &&
           (expired || (entry.value == value && entry.deleted == deletes)) &&
           (timestamp == kv::Timestamp{} || entry.timestamp == timestamp);
  }
};

class KvWorkload::Replica final : private kv::KvReplica::Delegate {
 public:
  Replica(KvWorkload& workload, NodeId at)
      : node(at),
        sender(workload.world_, at, [this] { sender.wake_at(sync.poll(time())); }),
        sync({.name = name_of(at), .seed = workload.random_.next()}, sender, *this, {},
             time_of(workload.world_)),
        workload_(workload) {
    count_members();
  }

  static kv::KvReplica::Time time_of(const World& world) {
    return {world.now(), kv::Timestamp{clock_of(world.now())}};
  }
  kv::KvReplica::Time time() const { return time_of(workload_.world_); }
  void count_members() {
    const SerfChecker& serf = workload_.world_.checkers().serf();
    sync.set_members(serf.rows(node, MemberStatus::alive) + serf.rows(node, MemberStatus::leaving),
                     workload_.world_.now());
    sender.wake_at(sync.next_deadline());
  }
  void take(const Event& event) {
    const std::uint64_t before = sync.counters().entries_in;
    if (const auto* const message = event.as<events::DirectMessage>()) {
      const auto content = sender.reassemble(*message);
      if (!content || !is_kv_message(as_bytes(*content))) return;
      sync.take(reply_to_of(*message), as_bytes(*content), time());
    } else if (const auto* const user = event.as<events::User>()) {
      sync.take_broadcast(user->payload, time());
    } else if (const auto* const done = event.as<events::Done>()) {
      if (broadcasts_.erase(done->request_id) == 0) return;
      sync.on_broadcast_done(done->result == CommandResult::ok);
    } else {
      count_members();
    }
    workload_.world_.report().add(Count::kv_entries_received, sync.counters().entries_in - before);
    sender.wake_at(sync.next_deadline());
  }
  // Returns true if the replica has this write or a later one to the same key.
  bool has(std::size_t number) const {
    const auto entry = sync.map().find(workload_.written_[number].key);
    return entry && std::ranges::any_of(std::span(workload_.written_).subspan(number),
                                        [&](const Written& write) { return write.is(*entry); });
  }
  void fault(Rule rule, std::string text) {
    workload_.world_.checkers().violations().add(rule, workload_.world_.now(), node,
                                                 std::move(text));
  }

  const NodeId node;
  ApplicationSender sender;
  kv::KvReplica sync;
  std::vector<std::size_t> known;  // writes that the replica has ever held

 private:
  void broadcast(const commands::UserEvent& event) override {
    World& world = workload_.world_;
    if (world.command(node, event)) {
      broadcasts_.insert(world.last_request_id());
      return;
    }
    // The command ring is full. Anti-entropy must then spread the writes.
    world.at_instant(world.now(), [this, alive = std::weak_ptr(alive_)] {
      if (alive.lock()) sync.on_broadcast_done(false);
    });
  }
  void on_change(const kv::MapEntry& entry) override {
    const auto found = std::ranges::find_if(workload_.written_,
                                            [&](const Written& write) { return write.is(entry); });
    if (found == workload_.written_.end())
      return fault(Rule::unexpected_entry, std::string(entry.key));
    known.push_back(static_cast<std::size_t>(found - workload_.written_.begin()));
  }

  KvWorkload& workload_;
  std::set<std::uint64_t> broadcasts_;  // request ids
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>();
};

KvWorkload::KvWorkload(World& world, Random random)
    : world_(world), random_(random), replicas_(world.options().nodes) {
  world_.add_listener([this](Instant, NodeId node, const Event& event) {
    if (!concerns_kv(event)) return;
    if (Replica* const replica = replica_of(node)) replica->take(event);
  });
}

KvWorkload::~KvWorkload() = default;

KvWorkload::Replica* KvWorkload::replica_of(NodeId node) {
  if (replicas_.empty() || !world_.running(node)) return nullptr;
  std::unique_ptr<Replica>& replica = replicas_[index_of(node)];
  if (replica && replica->sender.running()) return replica.get();
  if (!is_serf_peer(world_.options(), node)) replica = std::make_unique<Replica>(*this, node);
  return replica.get();
}

std::vector<KvWorkload::Replica*> KvWorkload::replicas() {
  std::vector<Replica*> all;
  for (const NodeId node : world_.all_nodes()) {
    if (Replica* const replica = replica_of(node)) all.push_back(replica);
  }
  return all;
}

void KvWorkload::schedule_for(Duration length) {
  for (int i = 0; i < kv_writes_per_run; ++i) {
    const NodeId node = node_id(random_.below(world_.options().nodes));
    world_.at_instant(world_.now() + random_.between(Duration::zero(), length),
                      [this, node] { write(node); });
  }
}

void KvWorkload::write(NodeId node) {
  Replica* const replica = replica_of(node);
  if (replica == nullptr || world_.paused(node)) return;
  const bool deletes = random_.chance(0.2);
  // Some values are so long that two do not fit into one direct message.
  const std::string filler(random_.chance(0.3) ? 900 : 0, 'v');
  written_.push_back(
      {.key = "key-" + std::to_string(random_.below(kv_key_count)),
       .value = deletes ? "" : std::to_string(written_.size()) + filler,
       .writer = name_of(node),
       .deletes = deletes,
       .ttl = random_.chance(0.2) ? random_.between(kv_check_interval, kv_ttl_max) : Duration{}});
  Written& write = written_.back();
  const auto entry = replica->sync.write(
      {.key = write.key, .value = write.value, .deletes = deletes, .ttl = write.ttl},
      replica->time());
  if (!entry) return written_.pop_back();
  write.timestamp = entry->timestamp;
  world_.trace().note(world_.now(), "kv write " + write.writer + " " + write.key);
  world_.report().add(Count::kv_store_writes);
  replica->sender.wake_at(replica->sync.next_deadline());
}

void KvWorkload::expect_equal() {
  const auto equal = [&] {
    const std::vector<Replica*> all = replicas();
    return std::ranges::all_of(all, [&](const Replica* replica) {
      return replica->sync.map().total() == all[0]->sync.map().total();
    });
  };
  const Instant end = world_.now() + kv_convergence_timeout;
  while (!equal() && world_.now() < end) world_.run_until(world_.now() + kv_check_interval);
  check(replicas());
  replicas_.clear();
}

// Compares entries instead of checksums, because the checksums are under test.
void KvWorkload::check(const std::vector<Replica*>& all) {
  std::vector<bool> kept(written_.size());
  for (const Replica* const replica : all) {
    for (const std::size_t number : replica->known) kept[number] = true;
  }
  for (Replica* const replica : all) {
    world_.report().add(Count::kv_replicas_compared);
    const auto differs = std::ranges::find_if(written_, [&](const Written& write) {
      return replica->sync.map().find(write.key) != all[0]->sync.map().find(write.key);
    });
    if (differs != written_.end()) {
      replica->fault(Rule::replicas_differ,
                     differs->key + " differs from " + name_of(all[0]->node));
    }
    for (std::size_t number = 0; number < written_.size(); ++number) {
      if (!kept[number] || replica->has(number)) continue;
      replica->fault(Rule::write_lost,
                     written_[number].key + " written by " + written_[number].writer);
      break;
    }
  }
}

}  // namespace starling::sim
