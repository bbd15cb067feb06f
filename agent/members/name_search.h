// Names that only a look at every member finds: who looks after a member, and whose a hash is.
//
// For `explain`. The look goes on in portions, so that a million members hold nobody up; members
// may come and go meanwhile. Owned by who asks; control thread only.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "agent/members/mirror.h"
#include "core/rounds/heartbeat.h"

namespace starling::agent {

class NameSearch {
 public:
  // `hashes`: a few, of names that are wanted.
  NameSearch(std::string_view member, std::span<const NameHash> hashes);

  // Looks at so many further rows; false: that was all.
  bool look_on(const MembersMirror& members, std::size_t rows);

  // The starlings that look after the member, as those that we know let expect: those before it in
  // the order of their names' hashes, the nearest first.
  std::vector<std::string> observers() const;
  // Empty when no member has it.
  std::string name_of(NameHash hash) const;

 private:
  std::string member_;
  std::uint64_t place_;
  MembersMirror::Walk walk_;
  // How far each is before the member.
  std::array<std::pair<std::uint64_t, std::string>, observers_per_member> nearest_;
  std::vector<std::pair<NameHash, std::string>> names_;
};

}  // namespace starling::agent
