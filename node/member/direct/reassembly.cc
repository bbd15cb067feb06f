#include "node/member/direct/reassembly.h"

#include <algorithm>

#include "wire/direct_fragment.h"
#include "wire/direct_message.h"

namespace starling::member {

bool DirectReassembly::is_fragment(Bytes content) {
  return content.size() > fragment_header_bytes &&
         content.size() <= fragment_header_bytes + direct_message_bytes_max / 2 &&
         content[0] >= std::byte{first_fragment_kind};
}

std::optional<std::string> DirectReassembly::add(const events::DirectMessage& fragment) {
  const std::string_view content = as_text(fragment.content);
  const bool is_first = fragment.content[0] == std::byte{first_fragment_kind};
  std::string other_header(content.substr(0, fragment_header_bytes));
  other_header[0] = static_cast<char>(is_first ? second_fragment_kind : first_fragment_kind);
  const auto other = std::ranges::find_if(waiting_, [&](const Waiting& each) {
    return each.from == fragment.at && each.proven == fragment.proven &&
           each.content.starts_with(other_header);
  });
  if (other == waiting_.end()) {
    if (waiting_.size() == waiting_max) waiting_.erase(waiting_.begin());
    waiting_.push_back({fragment.at, fragment.proven, std::string(content)});
    return std::nullopt;
  }
  std::string whole = other->content.substr(fragment_header_bytes);
  whole.insert(is_first ? 0 : whole.size(), content.substr(fragment_header_bytes));
  waiting_.erase(other);
  return whole;
}

}  // namespace starling::member
