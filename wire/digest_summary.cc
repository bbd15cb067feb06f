#include "wire/digest_summary.h"

namespace starling {

namespace {
// Must change whenever the meaning of the digest changes.
constexpr std::uint8_t digest_summary_version = 3;
constexpr std::uint8_t summary_loading_bit = 0x80;
}  // namespace

Bytes write_digest_summary(const DigestSummary& digest_summary, DigestSummaryBuffer& buffer) {
  Writer out(buffer);
  out.u8(digest_summary_version | (digest_summary.loading ? summary_loading_bit : 0));
  out.u64(digest_summary.root);
  out.u32(digest_summary.count);
  out.u32(digest_summary.events);
  if (digest_summary.cookie != SyncCookie{}) out.u32(to_number(digest_summary.cookie));
  return out.written();
}

std::optional<DigestSummary> read_digest_summary(Bytes value) {
  const bool with_cookie = value.size() == digest_summary_bytes + digest_summary_cookie_bytes;
  if (value.size() != digest_summary_bytes && !with_cookie) return std::nullopt;
  Reader in(value, "digest summary");
  const std::uint8_t head = in.u8();
  if ((head & ~summary_loading_bit) != digest_summary_version) return std::nullopt;
  DigestSummary digest_summary{.loading = (head & summary_loading_bit) != 0};
  digest_summary.root = in.u64();
  digest_summary.count = in.u32();
  digest_summary.events = in.u32();
  if (with_cookie) digest_summary.cookie = SyncCookie{in.u32()};
  return digest_summary;
}

}  // namespace starling
