#include "node/member/query/pending_responses.h"

namespace starling::member {

void PendingResponses::Kind::answered(NameHash name) {
  if (!awaited_ || ignored_.contains(to_key(name))) return;
  if (seen_.insert(to_key(name)).second && missing_ > 0) --missing_;
  // Rehashing blocks the thread, so a large table grows while it is still small.
  constexpr std::size_t many_replies = 512;
  if (seen_.size() == many_replies) seen_.reserve(many_replies + missing_);
}

void PendingResponses::Kind::exempt(NameHash name) {
  if (!awaited_ || seen_.contains(to_key(name))) return;
  if (ignored_.insert(to_key(name)).second && missing_ > 0) --missing_;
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
