#include "node/order/directory.h"

#include <algorithm>
#include <charconv>
#include <tuple>

#include "node/order/host.h"
#include "wire/tags.h"

namespace starling::order {

std::string list_text(const TopicList& topics) {
  if (topics.empty()) return "all";
  std::string text;
  for (const std::string& topic : topics) text += (text.empty() ? "" : ",") + topic;
  return text;
}

bool share_topics(const TopicList& one, const TopicList& other) {
  return (one.empty() && other.empty()) || std::ranges::find_first_of(one, other) != one.end();
}

TopicList parse_topic_list(std::string_view text) {
  TopicList topics;
  while (!text.empty()) {
    const std::size_t comma = std::min(text.find(','), text.size());
    if (comma > 0) topics.emplace_back(text.substr(0, comma));
    text.remove_prefix(std::min(comma + 1, text.size()));
  }
  std::ranges::sort(topics);
  topics.erase(std::ranges::unique(topics).begin(), topics.end());
  return topics == TopicList{"all"} ? TopicList() : topics;
}

std::optional<std::size_t> matched_prefix_length(const TopicList& topics, std::string_view topic) {
  if (topics.empty()) return 0;
  std::optional<std::size_t> longest;
  for (const std::string& begin : topics) {
    if (topic.starts_with(begin)) longest = std::max(longest.value_or(0), begin.size());
  }
  return longest;
}

Directory::Change Directory::learn(const events::Member& member, Instant now) {
  const bool here = member.status == MemberStatus::alive;
  const auto known = all_.find(member.name);
  const bool was = known != all_.end() && known->second.alive;
  const bool gone = member.status == MemberStatus::left || member.change == MemberEventKind::reap;
  // Fast path: most members lack the tag, and there may be a million of them.
  if (!gone && as_text(member.meta).find(sequencer_tag) != std::string_view::npos) {
    std::optional<std::string_view> list;
    SequencerEntry entry{.topics = {}, .alive = here};
    for_each_tag(member.meta, [&](const Tag& tag) {
      if (tag.key == sequencer_tag) list = tag.value;
      if (tag.key == since_tag) std::from_chars(tag.value.begin(), tag.value.end(), entry.since);
    });
    if (list) {
      entry.topics = parse_topic_list(*list);
      entry.group = group_of(list_text(entry.topics));
      const Change change{.added = here && !was, .removed = was && !here, .topics = entry.topics};
      all_.insert_or_assign(std::string(member.name), std::move(entry));
      return change;
    }
  }
  if (known == all_.end()) return {};
  TopicList topics = known->second.topics;
  if (!here) {
    all_.erase(known);
  } else if (known->second.forget == Instant::max() || known->second.reported) {
    known->second.alive = known->second.reported = false;
    known->second.forget = now + tag_grace_time;
  } else {
    return {};
  }
  return {.removed = true, .topics = std::move(topics)};
}

// Returns a sequencer whose prefix list owns the topic, or nullptr. The sequencer may have failed.
const Directory::SequencerEntry* Directory::first_for(std::string_view topic, Instant now) const {
  const SequencerEntry* first = nullptr;
  std::optional<std::size_t> best_match;
  for (const auto& [name, entry] : all_) {
    const auto named = matched_prefix_length(entry.topics, topic);
    if (!named || entry.forget <= now) continue;
    if (first != nullptr &&
        (named < best_match || (named == best_match && first->topics <= entry.topics))) {
      continue;
    }
    first = &entry;
    best_match = named;
  }
  return first;
}

bool Directory::may_order(const TopicList& topics, std::string_view topic, Instant now) const {
  const auto named = matched_prefix_length(topics, topic);
  const SequencerEntry* const first = first_for(topic, now);
  if (!named || first == nullptr) return named.has_value();
  const auto others = matched_prefix_length(first->topics, topic);
  return named > others || (named == others && topics <= first->topics);
}

std::optional<GroupId> Directory::owner(std::string_view topic, Instant now) const {
  const SequencerEntry* const first = first_for(topic, now);
  return first == nullptr ? std::nullopt : std::optional(first->group);
}

std::map<GroupId, TopicList> Directory::groups(Instant now) const {
  std::map<GroupId, TopicList> groups;
  for (const auto& [name, entry] : all_) {
    if (entry.forget > now) groups.emplace(entry.group, entry.topics);
  }
  return groups;
}

bool Directory::is_alive(std::string_view name) const {
  const auto known = all_.find(name);
  return known != all_.end() && known->second.alive;
}

bool Directory::has_failed(std::string_view name) const {
  const auto known = all_.find(name);
  return known != all_.end() && known->second.failed();
}

std::optional<Directory::Competitor> Directory::competitor(const Candidate& candidate,
                                                           Instant now) const {
  std::optional<std::uint64_t> inherited;  // start time of the newest failed predecessor
  for (const std::string& name : candidate.predecessors) {
    const auto before = all_.find(name);
    if (name == candidate.name || before == all_.end() || !before->second.failed()) continue;
    inherited = std::max(inherited.value_or(0), before->second.since);
  }
  std::optional<Competitor> first;
  for (const auto& [name, entry] : all_) {
    if (name == candidate.name || entry.forget <= now) continue;
    if (!share_topics(candidate.topics, entry.topics)) continue;
    if (inherited && entry.failed() && entry.since != 0 && entry.since <= *inherited) continue;
    // Skip a sequencer that has restarted and not yet set its tag again: it is not active.
    if (candidate.since != 0 && !entry.alive && !entry.failed()) continue;
    const bool later = std::tuple(candidate.since, candidate.name) <
                       std::tuple(entry.since, std::string_view(name));
    if (candidate.since != 0 && later) continue;
    const Competitor competitor{
        .since = entry.since, .name = name, .alive = entry.alive, .reported = entry.reported};
    if (!first ||
        std::tuple(!competitor.alive, competitor.since) < std::tuple(!first->alive, first->since)) {
      first = competitor;
    }
  }
  return first;
}

std::vector<Directory::Failed> Directory::failed(const TopicList& topics, Instant now) const {
  std::vector<Failed> failed;
  for (const auto& [name, entry] : all_) {
    if (entry.alive || entry.reported || entry.forget <= now) continue;
    if (!share_topics(topics, entry.topics)) continue;
    failed.push_back({.name = name,
                      .topics = list_text(entry.topics),
                      .since = entry.failed() ? entry.since : Failed::restarted});
  }
  return failed;
}

void Directory::add_failure_report(const Failed& other, Instant now) {
  // Drop expired reports. A report never replaces an entry that this member has observed itself.
  std::erase_if(all_, [now](const auto& known) {
    return known.second.reported && known.second.forget <= now;
  });
  const auto known = all_.find(other.name);
  if (known != all_.end() && !known->second.reported) return;
  const auto is_reported = [](const auto& one) { return one.second.reported; };
  if (known == all_.end() &&
      std::ranges::count_if(all_, is_reported) >= std::ptrdiff_t{reports_max}) {
    return;
  }
  const TopicList topics = parse_topic_list(other.topics);
  all_.insert_or_assign(other.name, SequencerEntry{.topics = topics,
                                                   .group = group_of(list_text(topics)),
                                                   .since = other.since,
                                                   .reported = true,
                                                   .forget = now + report_ttl});
}

bool Directory::overlaps(std::string_view name, const TopicList& topics) const {
  const auto known = all_.find(name);
  return known != all_.end() && known->second.alive && known->second.topics != topics &&
         share_topics(topics, known->second.topics);
}

}  // namespace starling::order
