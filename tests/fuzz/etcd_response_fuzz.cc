// Fuzzes the decoding of etcd's responses and of the values in them. No value may be authentic.
#include "io/journal/etcd_messages.h"
#include "io/journal/record_chain.h"
#include "tests/fuzz/fuzz.h"

namespace starling::order {
namespace {

void check_etcd_response(Bytes input) {
  const auto response = etcd::decode_response(as_text(input));
  if (!response) return;
  RecordChain chain(*AesKey::from(as_bytes("0123456789abcdef")), "cluster/all");
  for (const etcd::KeyValue& entry : response->values) {
    CHECK(entry.key.size() + entry.value.size() <= input.size());
    CHECK(!chain.add(1, entry.value));
    CHECK(!unwrap_data_key(entry.value, {}, "cluster/all"));
  }
}

}  // namespace
}  // namespace starling::order

FUZZ_TARGET(etcd_response, starling::order::check_etcd_response)
