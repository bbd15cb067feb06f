// Summarizes which members suspected which, from the decoded datagrams of a capture.
//
// Gossip repeats each message many times, so the summary has one entry per member and incarnation.
// The accuser is the message's From field, not the sender of the packet. Single-threaded.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "agent/inspect/decode/values.h"

namespace starling::agent::decode {

class SuspicionSummary {
 public:
  // Adds the messages of one output line of decode_capture(). Ignores incomplete messages.
  void add(const Json& line);

  // Returns the entries in the order of the capture, as an array of
  // {"time", "member", "incarnation", "suspected_by", "declared_dead_by", "alive_again"}.
  Json json() const;
  // Returns one line per entry, with quoted and escaped names.
  std::string text() const;
  // Returns the number of suspect and dead messages that arrived after the summary was full.
  std::uint64_t omitted() const { return omitted_; }

 private:
  struct Entry {
    std::string time;  // of the first message
    Json member;
    std::uint64_t incarnation = 0;
    std::set<Json> suspected_by = {}, declared_dead_by = {};
  };
  void add_accusation(const Json& line, const Json& message);
  bool is_alive_again(const Entry& entry) const;

  std::vector<Entry> entries_;
  std::map<std::pair<std::string, std::uint64_t>, std::size_t> index_;  // into entries_
  // For each accused member, the highest incarnation in an alive message.
  std::map<std::string, std::uint64_t> alive_;
  std::size_t bytes_ = 0;  // estimated memory use
  std::uint64_t omitted_ = 0;
};

}  // namespace starling::agent::decode
