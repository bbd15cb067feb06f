#include "node/member/query/pending_responses.h"

namespace starling::member {

void PendingResponses::Kind::answered(NameHash name) {
  if (awaited_ && settled_.add(name) && missing_ > 0) --missing_;
}

void PendingResponses::member_joined(std::string_view name) {
  const NameHash hash = hash_name(name);
  acks.ignore(hash);
  responses.ignore(hash);
}

void PendingResponses::member_gone(std::string_view name) {
  const NameHash hash = hash_name(name);
  if (!targets.empty() && !targets.contains(static_cast<std::uint64_t>(hash))) return;
  acks.exempt(hash);
  responses.exempt(hash);
}

}  // namespace starling::member
