#include "sim/kv_workload.h"

#include <algorithm>

#include "order/kv_replica.h"
#include "sim/application_sender.h"

namespace starling::sim {

namespace {
constexpr int map_writes_a_run = 12;
constexpr std::uint64_t map_keys_drawn = 4;  // few keys, so that writes conflict
// An empty replica syncs twice a minute and may pick another empty one, so allow several rounds.
constexpr Duration maps_equal_within = std::chrono::minutes(3);
constexpr Duration maps_looked_at_interval = std::chrono::milliseconds(500);
}  // namespace

struct KvWorkload::Written {
  std::string key, value, writer;
  bool deletes = false;
  Hlc mark{};  // 0 while the write is in progress

  bool is(const order::MapEntry& entry) const {
    return entry.key == key && entry.value == value && entry.writer == writer &&
           entry.deleted == deletes && (mark == Hlc{} || entry.mark == mark);
  }
};

class KvWorkload::Keeper {
 public:
  Keeper(KvWorkload& talk, NodeId at)
      : node(at),
        sender(talk.world_, at, [this] { sender.wake_at(sync.turn(time())); }),
        map({}),
        sync(
            map, sender, {.seed = talk.random_.next()},
            [this](const order::MapEntry& entry) { on_change(entry); }, talk.world_.now()),
        talk_(talk) {
    count_members();
  }

  order::KvReplica::Time time() const { return {talk_.world_.now(), clock_of(talk_.world_.now())}; }
  void count_members() {
    const SerfChecker& serf = talk_.world_.checkers().serf();
    sync.set_members(serf.rows(node, MemberStatus::alive) + serf.rows(node, MemberStatus::leaving),
                     talk_.world_.now());
    sender.wake_at(sync.next_turn());
  }
  void take(const events::DirectMessage& note) {
    const std::uint64_t before = sync.counters().entries_in;
    sync.take(asker_of(note), note.content, time());
    talk_.world_.report().add(Count::map_entries_learnt, sync.counters().entries_in - before);
    sender.wake_at(sync.next_turn());
  }
  // Returns true if the replica has this write or a later one to the same key.
  bool has(std::size_t number) const {
    const auto entry = map.find(talk_.written_[number].key);
    return entry && std::ranges::any_of(std::span(talk_.written_).subspan(number),
                                        [&](const Written& write) { return write.is(*entry); });
  }
  void fault(Rule rule, std::string text) {
    talk_.world_.checkers().violations().add(rule, talk_.world_.now(), node, std::move(text));
  }

  const NodeId node;
  ApplicationSender sender;
  order::LwwMap map;
  order::KvReplica sync;
  std::vector<std::size_t> known;  // writes that the replica has ever held

 private:
  void on_change(const order::MapEntry& entry) {
    const auto found =
        std::ranges::find_if(talk_.written_, [&](const Written& write) { return write.is(entry); });
    if (found == talk_.written_.end()) return fault(Rule::foreign_entry, std::string(entry.key));
    known.push_back(static_cast<std::size_t>(found - talk_.written_.begin()));
  }

  KvWorkload& talk_;
};

KvWorkload::KvWorkload(World& world, Random random)
    : world_(world), random_(random), keepers_(world.options().nodes) {
  world_.add_listener([this](Instant, NodeId node, const Event& event) {
    const auto* const note = event.as<events::DirectMessage>();
    if (note == nullptr && !event.as<events::Member>()) return;
    Keeper* const keeper = keeper_of(node);
    if (keeper == nullptr) return;
    if (note == nullptr) return keeper->count_members();
    if (!note->content.empty() &&
        static_cast<DirectMessageKind>(note->content[0]) >= DirectMessageKind::map_sums) {
      keeper->take(*note);
    }
  });
}

KvWorkload::~KvWorkload() = default;

KvWorkload::Keeper* KvWorkload::keeper_of(NodeId node) {
  if (keepers_.empty() || !world_.running(node)) return nullptr;
  std::unique_ptr<Keeper>& keeper = keepers_[index_of(node)];
  if (keeper && keeper->sender.running()) return keeper.get();
  if (!is_serf_peer(world_.options(), node)) keeper = std::make_unique<Keeper>(*this, node);
  return keeper.get();
}

std::vector<KvWorkload::Keeper*> KvWorkload::keepers() {
  std::vector<Keeper*> all;
  for (const NodeId node : world_.all_nodes()) {
    if (Keeper* const keeper = keeper_of(node)) all.push_back(keeper);
  }
  return all;
}

void KvWorkload::talk_for(Duration length) {
  for (int i = 0; i < map_writes_a_run; ++i) {
    const NodeId node{static_cast<std::uint16_t>(random_.below(world_.options().nodes))};
    world_.at_instant(world_.now() + random_.between(Duration::zero(), length),
                      [this, node] { write(node); });
  }
}

void KvWorkload::write(NodeId node) {
  Keeper* const keeper = keeper_of(node);
  if (keeper == nullptr || world_.paused(node)) return;
  const bool deletes = random_.chance(0.2);
  // Some values are so long that two do not fit into one direct message.
  const std::string filler(random_.chance(0.3) ? 900 : 0, 'v');
  written_.push_back({.key = "key-" + std::to_string(random_.below(map_keys_drawn)),
                      .value = deletes ? "" : std::to_string(written_.size()) + filler,
                      .writer = name_of(node),
                      .deletes = deletes});
  Written& write = written_.back();
  const auto entry = keeper->sync.write(
      {.key = write.key, .value = write.value, .writer = write.writer, .deletes = deletes},
      keeper->time());
  if (!entry) return written_.pop_back();
  write.mark = entry->mark;
  world_.trace().note(world_.now(), "kv write " + write.writer + " " + write.key);
  world_.report().add(Count::map_writes);
  keeper->sender.wake_at(keeper->sync.next_turn());
}

void KvWorkload::expect_equal() {
  const auto equal = [&] {
    const std::vector<Keeper*> all = keepers();
    return std::ranges::all_of(
        all, [&](const Keeper* keeper) { return keeper->map.total() == all[0]->map.total(); });
  };
  const Instant end = world_.now() + maps_equal_within;
  while (!equal() && world_.now() < end) world_.run_until(world_.now() + maps_looked_at_interval);
  judge(keepers());
  keepers_.clear();
}

// Compares entries instead of checksums, because the checksums are under test.
void KvWorkload::judge(const std::vector<Keeper*>& all) {
  std::vector<bool> kept(written_.size());
  for (const Keeper* const keeper : all) {
    for (const std::size_t number : keeper->known) kept[number] = true;
  }
  for (Keeper* const keeper : all) {
    world_.report().add(Count::maps_compared);
    const auto differs = std::ranges::find_if(written_, [&](const Written& write) {
      return keeper->map.find(write.key) != all[0]->map.find(write.key);
    });
    if (differs != written_.end()) {
      keeper->fault(Rule::maps_differ, differs->key + " differs from " + name_of(all[0]->node));
    }
    for (std::size_t number = 0; number < written_.size(); ++number) {
      if (!kept[number] || keeper->has(number)) continue;
      keeper->fault(Rule::write_lost,
                    written_[number].key + " written by " + written_[number].writer);
      break;
    }
  }
}

}  // namespace starling::sim
