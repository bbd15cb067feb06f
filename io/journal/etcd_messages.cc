#include "io/journal/etcd_messages.h"

#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

#include <variant>

namespace starling::order::etcd {

namespace {

struct Field {
  std::uint32_t number;
  std::variant<std::int64_t, std::string_view> value;
};

void encode_to(std::string& message, std::initializer_list<Field> fields) {
  protozero::pbf_writer out(message);
  for (const Field& field : fields) {
    if (const auto* const text = std::get_if<std::string_view>(&field.value)) {
      out.add_bytes(field.number, text->data(), text->size());
    } else {
      out.add_int64(field.number, std::get<std::int64_t>(field.value));
    }
  }
}
std::string encode(std::initializer_list<Field> fields) {
  std::string message;
  encode_to(message, fields);
  return message;
}
Request request_of(std::string_view method, std::string message) {
  return {method, std::make_shared<const std::string>(std::move(message))};
}

// Calls visit(field number, integer, bytes) for each field. The value of the other type is empty.
template <class Visit>
void for_each_field(std::string_view message, Visit visit) {
  for (protozero::pbf_reader in(message.data(), message.size()); in.next();) {
    const std::uint32_t number = in.tag();
    if (in.wire_type() == protozero::pbf_wire_type::varint) {
      visit(number, in.get_int64(), std::string_view());
    } else if (in.wire_type() == protozero::pbf_wire_type::length_delimited) {
      const protozero::data_view bytes = in.get_view();
      visit(number, 0, std::string_view(bytes.data(), bytes.size()));
    } else {
      in.skip();
    }
  }
}

KeyValue decode_key_value(std::string_view message) {
  KeyValue entry;
  for_each_field(message, [&](std::uint32_t field, std::int64_t integer, std::string_view bytes) {
    if (field == 1) entry.key = bytes;
    if (field == 3) entry.revision = integer;
    if (field == 5) entry.value = bytes;
    if (field == 6) entry.lease = integer;
  });
  return entry;
}

void decode_operation(std::string_view message, Response& response) {
  for_each_field(message, [&](std::uint32_t kind, std::int64_t, std::string_view range) {
    if (kind != 1) return;
    for_each_field(range, [&](std::uint32_t field, std::int64_t integer, std::string_view bytes) {
      if (field == 2) response.values.push_back(decode_key_value(bytes));
      if (field == 3) response.more = integer != 0;
    });
  });
}

void decode_header(std::string_view message, Response& response) {
  for_each_field(message, [&](std::uint32_t field, std::int64_t integer, std::string_view) {
    if (field == 2) response.member = integer;
    if (field == 3) response.revision = integer;
    if (field == 4) response.raft_term = integer;
  });
}

// Field numbers of TxnRequest and RequestOp, and values of Compare.target.
constexpr std::uint32_t condition = 1, on_success = 2, on_failure = 3;
constexpr std::uint32_t range_operation = 1, put_operation = 2, delete_operation = 3;
constexpr std::int64_t revision_target = 2, lease_target = 4;

void add_operation(std::string& message, std::uint32_t branch, std::uint32_t kind,
                   std::initializer_list<Field> fields) {
  encode_to(message, {{branch, encode({{kind, encode(fields)}})}});
}

}  // namespace

KeyRange keys_under(const std::string& directory) {
  return {directory, directory.substr(0, directory.size() - 1) + '0'};  // '0' follows '/'
}

Transaction& Transaction::if_revision(std::string_view key, std::int64_t last_modified) {
  encode_to(message_, {{condition, encode({{2, revision_target}, {3, key}, {6, last_modified}})}});
  return *this;
}
Transaction& Transaction::if_lease(std::string_view key, std::int64_t lease) {
  encode_to(message_, {{condition, encode({{2, lease_target}, {3, key}, {8, lease}})}});
  return *this;
}
Transaction& Transaction::put(std::string_view key, std::string_view value, std::int64_t lease) {
  add_operation(message_, on_success, put_operation, {{1, key}, {2, value}, {3, lease}});
  return *this;
}
Transaction& Transaction::erase(const KeyRange& keys) {
  add_operation(message_, on_success, delete_operation, {{1, keys.first}, {2, keys.end}});
  return *this;
}
Transaction& Transaction::read(const KeyRange& keys, std::int64_t limit) {
  add_operation(message_, on_success, range_operation,
                {{1, keys.first}, {2, keys.end}, {3, limit}});
  return *this;
}
Transaction& Transaction::read_local(const KeyRange& keys) {
  add_operation(message_, on_success, range_operation, {{1, keys.first}, {2, keys.end}, {7, 1}});
  return *this;
}
Transaction& Transaction::else_read(const KeyRange& keys) {
  add_operation(message_, on_failure, range_operation, {{1, keys.first}, {2, keys.end}});
  return *this;
}
Request Transaction::request() {
  return request_of("/etcdserverpb.KV/Txn", std::move(message_));
}

Request authenticate(std::string_view user, std::string_view password) {
  return request_of("/etcdserverpb.Auth/Authenticate", encode({{1, user}, {2, password}}));
}
Request grant_lease(std::int64_t seconds) {
  return request_of("/etcdserverpb.Lease/LeaseGrant", encode({{1, seconds}}));
}
Request renew_lease(std::int64_t lease) {
  return request_of("/etcdserverpb.Lease/LeaseKeepAlive", encode({{1, lease}}));
}
Request revoke_lease(std::int64_t lease) {
  return request_of("/etcdserverpb.Lease/LeaseRevoke", encode({{1, lease}}));
}
Request compact(std::int64_t revision) {
  return request_of("/etcdserverpb.KV/Compact", encode({{1, revision}}));
}
Request status() {
  return request_of("/etcdserverpb.Maintenance/Status", {});
}

// Where the responses of two methods use one field number, only a transaction has a nested message.
std::optional<Response> decode_response(std::string_view message) {
  Response response;
  try {
    for_each_field(message, [&](std::uint32_t field, std::int64_t integer, std::string_view bytes) {
      if (field == 1) decode_header(bytes, response);
      if (field == 2) {
        response.succeeded = integer != 0;
        response.lease = integer;
        response.token = bytes;
      }
      if (field == 3) {
        response.lease_seconds = integer;
        decode_operation(bytes, response);
      }
      if (field == 4) response.leader = integer;
    });
  } catch (const protozero::exception&) {
    return std::nullopt;
  }
  return response;
}

}  // namespace starling::order::etcd
