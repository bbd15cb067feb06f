#include "core/digest/symbol.h"

#include <bit>
#include <cstring>
#include <type_traits>

#include "wire/base/check.h"
#include "wire/tags.h"

namespace starling {

namespace {

constexpr std::string_view purpose = "starling digest 1";
// Keys longer than this would be truncated. The longest actual key, for AES-256, has 32 bytes.
constexpr std::size_t key_bytes_max = 64;
constexpr std::size_t name_bytes_max = 255;

// The hash input of a row. It consists of whole little-endian words, so that equal rows have equal
// bytes on every machine. Whole words are also faster, because the CPU can forward each store
// directly to the hash function's load. The name and metadata are not copied; only their hashes are
// included.
struct SerializedRow {
  std::uint64_t status_time;
  std::uint64_t incarnation_port_and_meta_bytes;
  std::uint64_t versions_and_sizes;
  std::array<std::uint64_t, 2> address;
  std::uint64_t name;
  std::uint64_t meta;
};
static_assert(std::has_unique_object_representations_v<SerializedRow>);

constexpr std::uint64_t little_endian(std::uint64_t word) {
  return std::endian::native == std::endian::little ? word : __builtin_bswap64(word);
}

std::uint64_t keyed_hash(Bytes bytes, Bytes secret) {
  return XXH3_64bits_withSecret(bytes.data(), bytes.size(), secret.data(), secret.size());
}

// Returns the raw address bytes. An IPv4 address is padded with zeros.
std::array<std::uint64_t, 2> words_of(const IpAddress& address) {
  static_assert(sizeof(IpAddress) == 17 && std::is_trivially_copyable_v<IpAddress>);
  std::array<std::uint64_t, 2> words;
  std::memcpy(&words, &address, sizeof words);
  return words;
}

// Packs the version numbers into one word. Excludes `abilities`, because not every node has
// received them, and the same row must hash equally on all nodes.
std::uint64_t number_of(const Versions& versions) {
  static_assert(sizeof(Versions) == 7 && offsetof(Versions, abilities) == 6);
  // Combine two loads in a register. Loading a word that was stored in parts would stall.
  std::array<std::byte, sizeof(Versions)> raw;
  std::memcpy(&raw, &versions, sizeof raw);
  std::uint32_t first = 0;
  std::uint16_t last = 0;
  std::memcpy(&first, raw.data(), sizeof first);
  std::memcpy(&last, raw.data() + sizeof first, sizeof last);
  return std::endian::native == std::endian::little
             ? first | std::uint64_t{last} << 32
             : __builtin_bswap32(first) | std::uint64_t{__builtin_bswap16(last)} << 32;
}

}  // namespace

DigestKey::DigestKey(Bytes cluster_key) {
  std::array<std::byte, purpose.size() + key_bytes_max> seed;
  const std::size_t key_bytes = std::min(cluster_key.size(), key_bytes_max);
  std::memcpy(seed.data(), purpose.data(), purpose.size());
  if (key_bytes > 0) std::memcpy(seed.data() + purpose.size(), cluster_key.data(), key_bytes);
  const auto made =
      XXH3_generateSecret(secret_.data(), secret_.size(), seed.data(), purpose.size() + key_bytes);
  CHECK(made == XXH_OK);
}

DigestTerm digest_term_of(const DigestKey& key, const MemberRecord& record) {
  return digest_term_of(key, TextHashes(key, record.hash, record.name, record.meta),
                        {.incarnation = record.incarnation,
                         .status_time = record.status_time,
                         .endpoint = record.endpoint,
                         .versions = record.versions});
}

[[gnu::flatten]] TextHashes::TextHashes(const DigestKey& key, NameHash hash, std::string_view text,
                                        Bytes meta)
    : name(hash),
      name_bytes(static_cast<std::uint16_t>(text.size())),
      meta_bytes(static_cast<std::uint16_t>(meta.size())),
      keyed_name(little_endian(keyed_hash(as_bytes(text), key.secret()))),
      keyed_meta(meta.empty() ? 0 : little_endian(keyed_hash(meta, key.secret()))) {
  CHECK(text.size() <= name_bytes_max && meta.size() <= meta_bytes_max);
}

DigestTerm digest_term_of(const DigestKey& key, const TextHashes& texts, const RowFacts& facts) {
  const IpAddress& address = facts.endpoint.address;
  const SerializedRow row{
      .status_time = little_endian(to_number(facts.status_time)),
      .incarnation_port_and_meta_bytes =
          little_endian(to_number(facts.incarnation) | std::uint64_t{facts.endpoint.port} << 32 |
                        std::uint64_t{texts.meta_bytes} << 48),
      .versions_and_sizes =
          little_endian(number_of(facts.versions) | std::uint64_t{texts.name_bytes} << 48 |
                        std::uint64_t{address.bytes().size()} << 56),
      .address = words_of(address),
      .name = texts.keyed_name,
      .meta = texts.keyed_meta,
  };
  const Bytes secret = key.secret();
  const XXH128_hash_t hash =
      XXH3_128bits_withSecret(&row, sizeof row, secret.data(), secret.size());
  constexpr std::uint64_t low_40_bits = (std::uint64_t{1} << 40) - 1;
  return {Symbol{(to_number(texts.name) & ~low_40_bits) | (hash.high64 & low_40_bits)}, hash.low64};
}

}  // namespace starling
