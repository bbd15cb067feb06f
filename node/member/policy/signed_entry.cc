#include "node/member/policy/signed_entry.h"

#include <algorithm>

#include "node/member/base/go_text.h"

namespace starling::member {
namespace {

constexpr std::string_view proof_prefix = "signed:";

std::string writer_of_proof(std::string_view proof) {
  return std::string(proof_prefix) + base64_encode(proof);
}

// Returns the proof in `writer`, or "". Only canonical base64 is accepted: replicas compare writers
// as text, so a peer could otherwise re-encode a proof to store the same write again.
std::string proof_of_writer(std::string_view writer) {
  if (!writer.starts_with(proof_prefix)) return {};
  std::string proof = base64_decode(writer.substr(proof_prefix.size())).value_or("");
  return proof.size() == kv_proof_bytes && writer_of_proof(proof) == writer ? proof : "";
}

void apply_validity(const CommandValidity& validity, std::uint64_t now_us, kv::MapEntry& entry) {
  constexpr std::uint64_t ttl_us_max = kv::lifetime_max / std::chrono::microseconds(1);
  entry.timestamp = kv::Timestamp{validity.issued_us};
  entry.lifetime = {};
  if (entry.deleted || (validity.expires_us != 0 && validity.expires_us <= now_us)) {
    entry.deleted = true;
    entry.value = {};
    entry.lifetime = kv::lifetime_max;  // only the tombstone stops the replay of an older value
  } else if (validity.expires_us != 0) {
    entry.lifetime = std::chrono::microseconds(std::min(validity.expires_us - now_us, ttl_us_max));
  }
}

}  // namespace

std::optional<kv::MapEntry> signed_entry(const kv::LwwMap::Write& request, std::uint64_t now_us,
                                         std::string& writer) {
  const auto header = decode_signed_payload(request.value);
  if (!header || request.value.size() < kv_proof_bytes || header->validity.issued_us == 0)
    return std::nullopt;
  writer = writer_of_proof(request.value.substr(0, kv_proof_bytes));
  kv::MapEntry entry{.key = request.key,
                     .value = request.value.substr(kv_proof_bytes),
                     .writer = writer,
                     .deleted = request.deletes};
  apply_validity(header->validity, now_us, entry);
  return entry;
}

std::optional<Denial> verify_entry(const Verifier& verifier, std::uint64_t now_us,
                                   kv::MapEntry& entry) {
  const std::string proof = proof_of_writer(entry.writer);
  const auto header = decode_signed_payload(proof);
  const CommandValidity validity = header ? header->validity : CommandValidity{};
  const bool expires = validity.expires_us != 0;
  const CommandKind kind = entry.deleted && !expires ? CommandKind::kv_delete : CommandKind::kv_set;
  const Verifier::Result result = verifier.authorize({kind, entry.key, {}, proof});
  if (!result) return result.error();
  if (!header) return std::nullopt;
  // A replica lowers the timestamp of an entry that has expired in its file.
  const std::uint64_t timestamp = kv::to_number(entry.timestamp);
  const bool lowered = entry.deleted && expires && timestamp + 1 == validity.issued_us;
  if (timestamp != validity.issued_us && !lowered) return Denial::invalid_signature;
  if (!entry.deleted && header->payload != kv_value_hash(entry.value))
    return Denial::invalid_signature;
  if (entry.deleted && validity.expires_us > now_us) return Denial::invalid_lifetime;
  // With its lifetime, the entry must still fit in a message.
  const std::size_t bytes = entry.key.size() + entry.value.size() + entry.writer.size();
  if (expires && bytes + sizeof(std::uint64_t) > kv::map_entry_bytes_max)
    return Denial::invalid_lifetime;
  apply_validity(validity, now_us, entry);
  return std::nullopt;
}

bool is_still_allowed(const Verifier& verifier, const kv::MapEntry& entry) {
  return verifier.still_allows({CommandKind::kv_set, entry.key, {}, proof_of_writer(entry.writer)});
}

std::string writer_text(std::string_view writer) {
  const std::string proof = proof_of_writer(writer);
  const auto header = decode_signed_payload(proof);
  return header ? writer_of_proof(header->key_id) : std::string(writer);
}

}  // namespace starling::member
