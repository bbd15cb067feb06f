// Signed KV entries. The proof replaces the writer's name, so that every replica stores, forwards
// and saves it, also in a tombstone. The issue time is the entry's timestamp. Usable from any
// thread.
#pragma once

#include "node/kv/lww_map.h"
#include "node/member/policy/verifier.h"

namespace starling::member {

// Converts a request with a value from CommandSigner::sign_kv() to its entry, whose writer is
// stored in `writer`. Returns nullopt for any other request. Does not verify the signature.
std::optional<kv::MapEntry> signed_entry(const kv::LwwMap::Write& request, std::uint64_t now_us,
                                         std::string& writer);

// Returns why the policy denies the entry, or nullopt. Derives the lifetime of a signed entry from
// its proof, and turns an expired one into its tombstone. `now_us` is the time since 1970.
std::optional<Denial> verify_entry(const Verifier& verifier, std::uint64_t now_us,
                                   kv::MapEntry& entry);

// Returns whether the policy, which may have changed since, still allows a verified entry.
bool is_still_allowed(const Verifier& verifier, const kv::MapEntry& entry);

// Returns the writer to report to clients: for a proof, "signed:" and the first four bytes of the
// public key in base64.
std::string writer_text(std::string_view writer);

}  // namespace starling::member
