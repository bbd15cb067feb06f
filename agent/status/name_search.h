// Finds names that require a scan of all members: a member's observers (the nodes that send it
// heartbeats), and the names that have given hashes or endpoints.
//
// Used by `explain`. The scan runs in batches, so that a large cluster does not block the thread;
// membership may change in between. Owned by the caller; control thread only.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "agent/base/member_names.h"
#include "core/api/detection.h"
#include "node/member/mirror/mirror.h"

namespace starling::agent {

class NameSearch {
 public:
  // `hashes` and `endpoints` are short lists to resolve.
  NameSearch(std::string_view member, std::span<const NameHash> hashes,
             std::span<const Endpoint> endpoints = {});

  // Scans up to `rows` further rows. Returns false at the end.
  bool scan_more(const MembersMirror& members, std::size_t rows);

  // Returns the member's expected observers according to the local member list: the starling peers
  // that precede it on the hash ring, nearest first.
  std::vector<std::string> observers() const;
  // Returns an empty string if no member has this hash.
  std::string name_of(NameHash hash) const;
  // Returns the first live member found at this endpoint, or an empty string.
  std::string name_at(const Endpoint& endpoint) const;

 private:
  std::string member_;
  std::uint64_t ring_position_;
  MembersMirror::Walk walk_;
  // The nearest predecessors, as (ring distance, name).
  std::array<std::pair<std::uint64_t, std::string>, observers_per_member> nearest_;
  std::vector<std::pair<NameHash, std::string>> names_;
  std::vector<std::pair<Endpoint, std::string>> endpoint_names_;
};

}  // namespace starling::agent
