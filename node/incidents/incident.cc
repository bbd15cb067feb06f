#include "node/incidents/incident.h"

#include <algorithm>
#include <map>

#include <nlohmann/json.hpp>

#include "node/member/base/format.h"

namespace starling::incidents {
namespace {

using namespace std::chrono_literals;

// The members of a rack fail within about a second, and its paths turn lossy within eight.
constexpr KindInfo kind_table[] = {
    {"isolated", 0s, "{} is isolated: it reaches no majority", true},
    {"cut-off", 500ms, "Cell {} reaches no majority of the backbone"},
    {"zone-down", 250ms, "Zone {} is down"},
    {"cell-down", 1250ms, "Cell {} is down or cut off"},
    {"cell-split", 2s, "Cell {} is split, or half of it is down"},
    {"link-down", 500ms, "The link between zones {} is down"},
    {"rack-down", 1s, "Rack {} is down"},
    {"service-down", 5s, "Service {} has no instance that is up"},
    {"not-ready", 30s, "{} is not ready", true},
    {"network-lossy", 8s, "The whole {} loses packets"},
    {"zone-lossy", 8s, "Zone {} loses packets"},
    {"link-lossy", 8s, "The link between zones {} loses packets"},
    {"cell-lossy", 8s, "Cell {} loses packets"},
    {"rack-lossy", 8s, "Rack {} loses packets"},
    {"host-down", 1500ms, "Host {} is down"},
    {"host-lossy", 8s, "Host {} loses packets"},
    {"disk", 0s, "{} cannot write to its disk", true},
    {"clock", 0s, "The clock of {} differs from those of its peers", true},
    {"limit", 0s, "The limit {} is reached", true},
    {"large-packets", 0s, "Paths in the {} drop large packets"},
    {"paths", 15s, "Paths in the {} are degraded, without a common cause"}};
static_assert(std::size(kind_table) == std::to_underlying(Kind::paths) + 1);

void add_to(Incident& sum, const Incident& part) {
  sum.affected += part.affected;
  if (sum.started_us == 0 || (part.started_us != 0 && part.started_us < sum.started_us))
    sum.started_us = part.started_us;
  for (const std::string& name : part.members) {
    if (sum.members.size() < Incident::members_max) sum.members.push_back(name);
  }
}

// Members record one event at slightly different times.
bool is_simultaneous(std::uint64_t one_us, std::uint64_t other_us) {
  return std::max(one_us, other_us) - std::min(one_us, other_us) < 5'000'000;
}

template <class Entry>
void add_missing(std::vector<Entry>& to, const std::vector<Entry>& from, const auto& same) {
  const auto own = std::ssize(to);
  for (const Entry& entry : from) {
    if (std::none_of(to.begin(), to.begin() + own, std::bind_front(same, std::cref(entry))))
      to.push_back(entry);
  }
}

nlohmann::json incident_object(const Incident& one) {
  return {{"kind", one.kind},         {"subject", one.subject},       {"severity", one.severity()},
          {"summary", one.summary},   {"evidence", one.evidence},     {"members", one.members},
          {"affected", one.affected}, {"started_us", one.started_us}, {"ended_us", one.ended_us}};
}

std::string json_line(const nlohmann::json& value) {
  return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace

const KindInfo& info_of(Kind kind) {
  return kind_table[std::to_underlying(kind)];
}

Kind kind_named(std::string_view name) {
  const auto index = std::ranges::find(kind_table, name, &KindInfo::name) - kind_table;
  return std::min(static_cast<Kind>(index), Kind::paths);
}

bool Incident::valid() const {
  return std::ranges::all_of(members,
                             [](const auto& name) { return name.size() <= text_bytes_max; });
}

Incident make_incident(Kind kind, std::string_view subject, std::string_view evidence) {
  subject = subject.substr(0, Incident::text_bytes_max / 2);
  const KindInfo& info = info_of(kind);
  return {std::string(info.name), std::string(subject),
          subject == many_subjects ? member::format_text("Many {} incidents", info.name)
                                   : member::format_text(info.summary, subject),
          std::string(evidence.substr(0, Incident::text_bytes_max))};
}

void combine(std::vector<Incident>& incidents) {
  std::map<Kind, std::map<std::string, Incident, std::less<>>> sorted;
  for (Incident& incident : std::exchange(incidents, {})) {
    const Kind kind = kind_named(incident.kind);
    auto& subjects = sorted[kind];
    const auto [entry, added] = subjects.try_emplace(incident.subject, incident);
    if (!added) add_to(entry->second, incident);
    if (subjects.size() <= (subjects.contains(many_subjects) ? 1 : subjects_max)) continue;
    Incident sum = make_incident(kind, many_subjects, "");
    for (const auto& [subject, part] : subjects) add_to(sum, part);
    subjects = {{sum.subject, sum}};
  }
  for (auto& [kind, subjects] : sorted) {
    for (auto& [subject, incident] : subjects) incidents.push_back(std::move(incident));
  }
}

void Report::merge(const Report& other) {
  const auto same = [](const Incident& own, const Incident& theirs) {
    return own.kind == theirs.kind && is_simultaneous(own.ended_us, theirs.ended_us) &&
           (own.subject == theirs.subject || theirs.subject == many_subjects);
  };
  add_missing(open, other.open, same);
  combine(open);
  add_missing(ended, other.ended, same);
  add_missing(failures, other.failures, [](const Failure& one, const Failure& two) {
    return one.member == two.member && is_simultaneous(one.at_us, two.at_us);
  });
  std::ranges::sort(ended, std::greater(), &Incident::ended_us);
  std::ranges::sort(failures, std::greater(), &Failure::at_us);
  ended.resize(std::min(ended.size(), history_max));
  failures.resize(std::min(failures.size(), history_max));
}

std::string json_of(const Incident& incident) {
  return json_line(incident_object(incident));
}

std::string json_of(const Report& report) {
  nlohmann::json all{{"incomplete", report.incomplete}, {"now_us", report.now_us}};
  all["open"] = all["ended"] = all["failures"] = nlohmann::json::array();
  for (const Incident& one : report.open) all["open"].push_back(incident_object(one));
  for (const Incident& one : report.ended) all["ended"].push_back(incident_object(one));
  for (const Failure& one : report.failures)
    all["failures"].push_back({{"member", one.member}, {"cause", one.cause}, {"at_us", one.at_us}});
  return json_line(all);
}

}  // namespace starling::incidents
