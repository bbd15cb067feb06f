// Knows when everybody who can answer a query has.
//
// Serf lets a query run until its time-out, whoever has answered. It can end sooner when each
// member that was there when it was asked has answered, or is gone. A member that came later is not
// waited for. Only the members themselves know which of them a filter by tags means, so a query
// with one has its time-out alone. One for each open query, owned by the QueryManager; control
// thread. Bound: a hash for each answer and for each member that came or went meanwhile.
#pragma once

#include <cstdint>
#include <string_view>
#include <unordered_set>

#include "core/base/hash.h"

namespace starling::agent {

class AwaitedAnswers {
 public:
  // Answers of one kind: acks or responses.
  class Kind {
   public:
    Kind() = default;  // none is awaited
    explicit Kind(std::size_t members) : awaited_(true), missing_(members) {}
    // A member that answers is alive, and answers once.
    void answered(NameHash name);
    // This member need not answer, or cannot.
    void excuse(NameHash name);
    // It came after the question, perhaps back.
    void ignore(NameHash name) { ignored_.insert(to_key(name)); }
    bool complete() const { return missing_ == 0; }
    bool awaited() const { return awaited_; }

   private:
    static std::uint64_t to_key(NameHash name) { return static_cast<std::uint64_t>(name); }
    bool awaited_ = false;
    std::size_t missing_ = 0;
    std::unordered_set<std::uint64_t> seen_, ignored_;
  };

  Kind acks, responses;
  // Without any, everybody is asked.
  std::unordered_set<std::uint64_t> asked;

  void came(std::string_view name);
  void went(std::string_view name);
  bool complete() const {
    return (acks.awaited() || responses.awaited()) && acks.complete() && responses.complete();
  }
};

}  // namespace starling::agent
