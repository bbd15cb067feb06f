// The protobuf messages of etcd's v3 API that the journal uses (etcdserverpb/rpc.proto).
//
// Pure functions. Keys and values are arbitrary bytes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace starling::order::etcd {

struct Request {
  std::string_view method;  // the gRPC path
  std::shared_ptr<const std::string> message;
};

struct KeyRange {
  std::string first;
  std::string end;  // exclusive
};
// All keys that begin with `directory`, which ends with a slash.
KeyRange keys_under(const std::string& directory);

// Builds a transaction. Its operations run if all its conditions hold.
class Transaction {
 public:
  // A missing key has revision 0 and lease 0.
  Transaction& if_revision(std::string_view key, std::int64_t last_modified);
  Transaction& if_lease(std::string_view key, std::int64_t lease);
  Transaction& put(std::string_view key, std::string_view value, std::int64_t lease = 0);
  Transaction& erase(const KeyRange& keys);
  // A limit of 0 reads all keys.
  Transaction& read(const KeyRange& keys, std::int64_t limit = 0);
  // Reads the server's own, possibly stale, copy.
  Transaction& read_local(const KeyRange& keys);
  // Reads if a condition does not hold.
  Transaction& else_read(const KeyRange& keys);
  // Leaves the transaction empty.
  Request request();

 private:
  std::string message_;
};

Request authenticate(std::string_view user, std::string_view password);
Request grant_lease(std::int64_t seconds);
Request renew_lease(std::int64_t lease);
Request revoke_lease(std::int64_t lease);
Request compact(std::int64_t revision);
Request status();

struct KeyValue {
  std::string key, value;
  std::int64_t revision = 0;  // of the last modification
  std::int64_t lease = 0;
};
// The fields of all responses. Only those of the request's method are meaningful.
struct Response {
  std::int64_t member = 0, revision = 0, raft_term = 0;
  bool succeeded = false;        // transaction: the conditions held
  std::vector<KeyValue> values;  // transaction: the results of all reads
  bool more = false;             // transaction: a read has reached its limit
  std::int64_t lease = 0, lease_seconds = 0;
  std::int64_t leader = 0;  // status
  std::string token;        // authenticate
};
// Returns nullopt for a malformed message.
std::optional<Response> decode_response(std::string_view message);

}  // namespace starling::order::etcd
