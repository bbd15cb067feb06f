#include "agent/inspect/decode/suspicion_summary.h"

#include <algorithm>

#include "agent/inspect/decode/decoder.h"

namespace starling::agent::decode {
namespace {

// Enough for about 100,000 accusations with typical names.
constexpr std::size_t summary_bytes_max = 64u << 20;
constexpr std::size_t accusation_overhead_bytes = 512;

std::string quoted_name(const Json& name) {
  return to_text(name, -1);
}

std::string accusers_text(const char* prefix, const std::set<Json>& names) {
  std::string text;
  for (const Json& name : names) text += (text.empty() ? prefix : ", ") + quoted_name(name);
  return text;
}

}  // namespace

void SuspicionSummary::add(const Json& line) {
  if (!line.contains("messages")) return;
  for (const Json& message : line.at("messages")) {
    if (!message.contains("Node") || !message.contains("Incarnation")) continue;
    const std::string type = message.value("type", "");
    if (type == "suspect" || type == "dead") add_accusation(line, message);
    if (type != "alive") continue;
    if (const auto at = alive_.find(quoted_name(message.at("Node"))); at != alive_.end())
      at->second = std::max(at->second, message.at("Incarnation").get<std::uint64_t>());
  }
}

void SuspicionSummary::add_accusation(const Json& line, const Json& message) {
  const Json &member = message.at("Node"), &accuser = message.at("From");
  const bool dead = message.at("type") == "dead";
  if (dead && accuser == member) return;  // a graceful leave
  if (bytes_ >= summary_bytes_max) {
    ++omitted_;
    return;
  }
  const std::string name = quoted_name(member);
  const auto incarnation = message.at("Incarnation").get<std::uint64_t>();
  const auto [at, is_new] = index_.try_emplace({name, incarnation}, entries_.size());
  if (is_new) entries_.push_back({line.value("time", ""), member, incarnation});
  alive_.try_emplace(name, 0);
  Entry& entry = entries_[at->second];
  if ((dead ? entry.declared_dead_by : entry.suspected_by).insert(accuser).second)
    bytes_ += accusation_overhead_bytes + 3 * name.size() + quoted_name(accuser).size();
}

bool SuspicionSummary::is_alive_again(const Entry& entry) const {
  return alive_.at(quoted_name(entry.member)) > entry.incarnation;
}

Json SuspicionSummary::json() const {
  Json list = Json::array();
  for (const Entry& entry : entries_) {
    list.push_back(Json{{"time", entry.time},
                        {"member", entry.member},
                        {"incarnation", entry.incarnation},
                        {"suspected_by", entry.suspected_by},
                        {"declared_dead_by", entry.declared_dead_by},
                        {"alive_again", is_alive_again(entry)}});
  }
  return list;
}

std::string SuspicionSummary::text() const {
  std::string lines;
  for (const Entry& entry : entries_) {
    lines += entry.time + " " + quoted_name(entry.member) + " at incarnation " +
             std::to_string(entry.incarnation) +
             accusers_text("; suspected by ", entry.suspected_by) +
             accusers_text("; declared dead by ", entry.declared_dead_by) +
             (is_alive_again(entry) ? "; alive again\n" : "\n");
  }
  if (omitted_ > 0) {
    lines += "Summary is full: omitted_messages=" + std::to_string(omitted_) +
             "; split the capture to see them\n";
  }
  return lines;
}

}  // namespace starling::agent::decode
