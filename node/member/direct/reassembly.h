// Joins the two fragments of a direct message (wire/direct_fragment.h), in either order.
//
// Owned by DirectDispatcher; control thread only.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/api/events.h"

namespace starling::member {

class DirectReassembly {
 public:
  // Fragments are sent back to back, so few wait at a time. Beyond this number the oldest is
  // dropped, which the senders handle like any lost datagram.
  static constexpr std::size_t waiting_max = 64;

  // Returns whether `content` has the kind and the length of a fragment.
  static bool is_fragment(Bytes content);
  // Returns the whole message if the other half has arrived from the same address. The content of
  // `fragment` must satisfy is_fragment().
  std::optional<std::string> add(const events::DirectMessage& fragment);

 private:
  struct Waiting {
    Endpoint from;
    bool proven = false;
    std::string content;  // including the header
  };
  std::vector<Waiting> waiting_;  // oldest first
};

}  // namespace starling::member
