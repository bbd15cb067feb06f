#include "agent/inspect/report.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "node/member/base/address_text.h"

namespace starling::agent::inspect {
namespace {

bool supersedes(const Record& one, const Record& other) {
  return std::tie(one.incarnation, one.state) > std::tie(other.incarnation, other.state);
}

// Describes how a view differs from the merged record. Returns "" if it agrees.
std::string difference_in(const View& view, const std::string& name, const Record& merged) {
  const auto found = view.table.find(name);
  // Members reap failed members at different times, and never learn of those from before a join.
  if (found == view.table.end()) return merged.live() && !view.maybe_sampled ? "not listed" : "";
  const Record& seen = found->second;
  if (seen.state != merged.state) return state_name(seen.state);
  if (!seen.live()) return "";
  if (seen.endpoint != merged.endpoint) return "address " + member::format_endpoint(seen.endpoint);
  if (seen.meta != merged.meta) return "different metadata";
  if (seen.incarnation == merged.incarnation) return "";
  return fmt::format("older incarnation {}", to_number(seen.incarnation));
}

// Returns text such as "alive at A, B; failed at C", or "" if all views agree.
std::string disagreement_on(const std::vector<View>& views, const std::string& name,
                            const Record& merged) {
  std::map<std::string, std::vector<std::string_view>> groups;
  for (const View& view : views) {
    if (!view.error.empty()) continue;
    const std::string difference = difference_in(view, name, merged);
    if (!difference.empty() || view.table.contains(name))
      groups[difference].push_back(view.address);
  }
  std::string text;
  if (groups.size() < 2) return text;
  for (const auto& [difference, addresses] : groups) {
    if (!text.empty()) text += "; ";
    text += difference.empty() ? state_name(merged.state) : difference;
    for (std::size_t i = 0; i < addresses.size(); ++i)
      text.append(i == 0 ? " at " : ", ").append(addresses[i]);
  }
  return text;
}

}  // namespace

void Report::set_views(std::vector<View> latest) {
  views = std::move(latest);
  std::ranges::sort(views, {}, &View::address);
  if (views_read() == 0) return;
  const Table before = std::exchange(members, {});
  for (const View& view : views) {
    for (const auto& [name, record] : view.table) {
      Record& merged = members.try_emplace(name, record).first->second;
      if (supersedes(record, merged)) merged = record;
    }
  }
  // Keep the address and metadata of a member that the views now list only by name.
  for (auto& [name, record] : members) {
    const auto known = before.find(name);
    if (record.live() || !record.endpoint.address.empty() || known == before.end()) continue;
    const MemberState state = record.state;
    record = known->second;
    record.state = state;
  }
}

std::size_t Report::views_read() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(views, [](const View& view) { return view.error.empty(); }));
}

std::size_t Report::count(MemberState state) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(members, [&](const auto& one) { return one.second.state == state; }));
}

const Reachability* Report::pings_of(const Record& member) const {
  const auto found = pings.find(member.endpoint);
  return member.live() && found != pings.end() ? &found->second : nullptr;
}

std::vector<Problem> Report::problems() const {
  std::vector<Problem> found;
  for (const View& view : views) {
    if (!view.error.empty()) found.push_back({"view", view.address, view.error});
    if (view.maybe_sampled) {
      found.push_back({"view", view.address,
                       "the table is so large that this starling agent may have sent only a "
                       "sample. Use 'starling members' for the complete list."});
    }
  }
  for (const auto& [name, record] : members) {
    const std::string disagreement = disagreement_on(views, name, record);
    if (!disagreement.empty()) found.push_back({"disagreement", name, disagreement});
    const Reachability* const reached = pings_of(record);
    if (reached && !reached->udp) found.push_back({"udp", name, reached->udp.error()});
    if (reached && !reached->tcp) found.push_back({"tcp", name, reached->tcp.error()});
  }
  std::ranges::sort(found);
  return found;
}

}  // namespace starling::agent::inspect
