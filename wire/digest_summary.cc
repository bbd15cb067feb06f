#include "wire/digest_summary.h"

namespace starling {

Bytes write_digest_summary(const DigestSummary& digest_summary, DigestSummaryBuffer& buffer) {
  Writer out(buffer);
  write_fields(digest_summary, out);
  return out.written();
}

std::optional<DigestSummary> read_digest_summary(Bytes value) {
  const auto summary = read_message<DigestSummary>(value);
  return summary ? std::optional(*summary) : std::nullopt;
}

}  // namespace starling
