#include "agent/status/top_stats.h"

#include <algorithm>
#include <charconv>
#include <chrono>

#include "agent/status/cell_report.h"

namespace starling::agent {
namespace {

// One section of a `stats` response.
class Section {
 public:
  Section(const Stats& stats, const std::string& name) {
    if (const auto at = stats.find(name); at != stats.end()) values_ = &at->second;
  }
  std::string text(const std::string& key) const {
    if (values_ == nullptr) return "";
    const auto at = values_->find(key);
    return at == values_->end() ? "" : at->second;
  }
  template <class Number = std::uint64_t>
  Number number(const std::string& key) const {
    const std::string shown = text(key);
    Number value{};
    std::from_chars(shown.data(), shown.data() + shown.size(), value);
    return value;
  }

 private:
  const Tags* values_ = nullptr;
};

}  // namespace

TopStats top_stats(const Stats& now, const std::optional<Stats>& before, Duration elapsed) {
  const Section serf(now, "serf"), own(now, "starling");
  TopStats top;
  top.node = Section(now, "agent").text("name");
  if (own.number("discovery_stale") != 0)
    top.warning = "Discovery is stale: this agent lost contact with most peers";
  if (!own.text("not_ready").empty()) top.warning = "Not ready: " + own.text("not_ready");
  top.cell.name = own.text("cell");
  top.cell.bridge = own.text("cell_bridge") == "true";
  top.cell.directories = own.number("directories");
  top.members = serf.number("members");
  top.failed = serf.number("failed");
  top.left = serf.number("left");
  top.leaving = own.number("leaving");
  top.alive = top.members - std::min(top.members, top.failed + top.left + top.leaving);
  top.health = serf.number<std::int64_t>("health_score");
  top.intent_queue = serf.number("intent_queue");
  top.event_queue = serf.number("event_queue");
  top.query_queue = serf.number("query_queue");
  top.membership_queue = own.number("membership_queue");
  top.membership_age_ms = own.number("membership_queue_age_ms");
  top.intent_age_ms = own.number("intent_queue_age_ms");
  top.event_age_ms = own.number("event_queue_age_ms");
  top.query_age_ms = own.number("query_queue_age_ms");
  top.hosted = own.number("hosted");
  top.suspicions = own.number("suspicions");
  top.streams = own.number("streams");
  top.rpc_clients = own.number("rpc_clients");
  top.refutations = own.number("refutations");
  top.probes_failed = own.number("probes_failed");
  top.packets_dropped = own.number("packets_dropped");
  top.syncs_equal = own.number("syncs_equal");
  top.syncs_completed = own.number("syncs_completed");
  top.syncs_failed = own.number("syncs_failed");
  top.user_events = own.number("user_events");
  top.user_events_repaired = own.number("user_events_repaired");
  top.event_copies = top.user_events + own.number("user_events_duplicate");
  top.event_ids = own.number("event_ids_out");
  top.event_comparisons = own.number("event_comparisons");
  if (const auto at = now.find("suspicions"); at != now.end()) top.suspected = at->second;
  if (const auto at = now.find("missed_heartbeats"); at != now.end()) {
    top.missed_heartbeats = at->second;
  }
  top.paths_degraded = own.number("paths_degraded");
  if (!before || elapsed <= Duration::zero()) return top;
  const Section earlier(*before, "starling");
  const auto per_second = [&](const char* key) {
    const std::uint64_t old = earlier.number(key), fresh = own.number(key);
    // A counter that decreased means that the agent has restarted.
    if (fresh < old) return 0.0;
    return static_cast<double>(fresh - old) / std::chrono::duration<double>(elapsed).count();
  };
  top.probes = per_second("probes_sent");
  top.acks = per_second("acks_received");
  top.packets_in = per_second("packets_in");
  top.packets_out = per_second("packets_out");
  top.bytes_in = per_second("bytes_in");
  top.bytes_out = per_second("bytes_out");
  return top;
}

nlohmann::ordered_json top_json(const TopStats& top) {
  nlohmann::ordered_json json = {{"node", top.node},
                                 {"members",
                                  {{"total", top.members},
                                   {"alive", top.alive},
                                   {"leaving", top.leaving},
                                   {"failed", top.failed},
                                   {"left", top.left}}},
                                 {"hosted", top.hosted},
                                 {"health_score", top.health},
                                 {"per_second",
                                  {{"probes", top.probes},
                                   {"acks", top.acks},
                                   {"packets_in", top.packets_in},
                                   {"packets_out", top.packets_out},
                                   {"bytes_in", top.bytes_in},
                                   {"bytes_out", top.bytes_out}}},
                                 {"queued",
                                  {{"membership", top.membership_queue},
                                   {"intent", top.intent_queue},
                                   {"event", top.event_queue},
                                   {"query", top.query_queue}}},
                                 {"queue_age_ms",
                                  {{"membership", top.membership_age_ms},
                                   {"intent", top.intent_age_ms},
                                   {"event", top.event_age_ms},
                                   {"query", top.query_age_ms}}},
                                 {"syncs",
                                  {{"equal", top.syncs_equal},
                                   {"completed", top.syncs_completed},
                                   {"failed", top.syncs_failed}}},
                                 {"events",
                                  {{"delivered", top.user_events},
                                   {"repaired", top.user_events_repaired},
                                   {"copies", top.event_copies},
                                   {"ids", top.event_ids},
                                   {"comparisons", top.event_comparisons}}},
                                 {"suspicions", top.suspicions},
                                 {"suspected", top.suspected},
                                 {"missed_heartbeats", top.missed_heartbeats},
                                 {"paths_degraded", top.paths_degraded},
                                 {"streams", top.streams},
                                 {"rpc_clients", top.rpc_clients},
                                 {"refutations", top.refutations},
                                 {"probes_failed", top.probes_failed},
                                 {"packets_dropped", top.packets_dropped},
                                 {"warning", top.warning}};
  if (top.report)
    json["incidents"] = nlohmann::ordered_json::parse(incidents::json_of(*top.report))["open"];
  const TopCell& cell = top.cell;
  if (cell.name.empty()) return json;
  json["cell"] = {{"name", cell.name}, {"bridge", cell.bridge}, {"directories", cell.directories}};
  if (cell.fleet && *cell.fleet) json["fleet"] = cells_json(**cell.fleet);
  if (cell.fleet && !*cell.fleet) json["fleet"]["error"] = cell.fleet->error();
  return json;
}

}  // namespace starling::agent
