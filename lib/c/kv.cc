// The functions of lib/include/starling/kv.h.
#include "lib/c/node.h"
#include "node/store.h"

using namespace starling;
using namespace starling::capi;

namespace {

void report_change(Node* node, const kv::MapEntry& entry) {
  if (!node->uses_kv) return;
  node->report({.fields = {.kind = entry.deleted ? STARLING_KV_DELETED : STARLING_KV_SET},
                .name = std::string(entry.key),
                .sender = member::writer_text(entry.writer),
                .payload = std::string(entry.value)});
}

struct Store final : OptionalService {
  explicit Store(Node& node)
      : service(node.inner(), {.on_change = std::bind_front(report_change, &node)},
                std::exchange(node.saved_kv, std::nullopt), node.random()) {}
  node::LimitInputs limit_inputs() override {
    node::LimitInputs inputs;
    inputs.kv_tombstones_evicted = service.replica().map().tombstones_evicted();
    inputs.kv_writes_refused = service.replica().counters().writes_refused;
    return inputs;
  }
  void add_counters(Pairs& pairs) const override {
    for (const auto& [name, value] : service.counters())
      pairs.emplace_back(name, std::to_string(value));
  }
  node::Store service;
};

int call_store(starling_node* node, Body<node::Store&> body) {
  return call_node(node, [&]() -> std::int64_t {
    if (node->uses_kv) return body(static_cast<Store&>(*node->kv).service);
    return fail(STARLING_EUNSUPPORTED, "the KV store is off; call starling_config_enable_kv()");
  });
}

int write_store(starling_node* node, kv::LwwMap::Write write) {
  return call_store(node, [&](node::Store& store) -> int {
    if (const int code = node->admit()) return code;
    std::string signed_value;
    if (const auto signer = node->signer()) {
      (void)store.prepare_read();  // for the version; write() reports the same error
      const auto kind =
          write.deletes ? member::CommandKind::kv_delete : member::CommandKind::kv_set;
      const auto ttl_us = static_cast<std::uint64_t>(write.ttl / std::chrono::microseconds(1));
      write.value = signed_value = signer->sign_kv(
          {kind, write.key, {}, write.value},
          {.ttl_us = ttl_us, .replaced_us = to_number(store.replica().map().version(write.key))});
    }
    const auto written = store.write(write);
    return written ? STARLING_OK : fail(written.error());
  });
}

int read_store(starling_node* node, Body<const kv::LwwMap&> body) {
  return call_store(node, [&](node::Store& store) {
    const auto ready = store.prepare_read();
    return ready ? body(store.replica().map()) : fail(ready.error());
  });
}

}  // namespace

std::unique_ptr<OptionalService> capi::start_store(Node& node) {
  return std::make_unique<Store>(node);
}

int starling_config_enable_kv(starling_config* config) {
  if (config == nullptr) return fail_null();
  config->kv = start_store;
  return STARLING_OK;
}

int starling_kv_set(starling_node* node, const char* key, const void* value, size_t bytes,
                    uint64_t ttl_ms) {
  if (key == nullptr || (value == nullptr && bytes > 0)) return fail_null();
  if (std::cmp_greater(ttl_ms, kv::lifetime_max / std::chrono::milliseconds(1))) {
    return fail(STARLING_EINVAL, "ttl_ms exceeds ten years");
  }
  return write_store(node, {.key = key,
                            .value = as_text(bytes_at(value, bytes)),
                            .ttl = std::chrono::milliseconds(ttl_ms)});
}

int starling_kv_delete(starling_node* node, const char* key) {
  return key == nullptr ? fail_null() : write_store(node, {.key = key, .deletes = true});
}

int starling_kv_get(starling_node* node, const char* key, char* buffer, size_t buffer_size) {
  if (key == nullptr) return fail_null();
  return read_store(node, [&](const kv::LwwMap& map) {
    const auto entry = map.find(key);
    if (!entry || entry->deleted) return fail(kv::key_not_found(key));
    return copy_text(entry->value, buffer, buffer_size);
  });
}

int starling_kv_list(starling_node* node, const char* prefix, starling_pair** entries) {
  if (prefix == nullptr || entries == nullptr) return fail_null();
  *entries = nullptr;
  return read_store(node, [&](const kv::LwwMap& map) {
    std::size_t count = 0, text_bytes = 0;
    map.list(prefix, [&](const kv::MapEntry& entry) {
      ++count;
      text_bytes += entry.key.size() + entry.value.size() + 2;
    });
    ListBlock block(count * sizeof(starling_pair), text_bytes);
    starling_pair* next = *entries = static_cast<starling_pair*>(block.arrays());
    map.list(prefix,
             [&](const kv::MapEntry& entry) { *next++ = block.add(entry.key, entry.value); });
    return static_cast<int>(count);
  });
}
