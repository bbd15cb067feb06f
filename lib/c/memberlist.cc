// The functions of lib/include/starling/memberlist.h.
#include "lib/c/node.h"
#include "wire/tags.h"

using namespace starling;
using namespace starling::capi;

int starling_config_set_admission(starling_config* config, starling_admission admit,
                                  void* context) {
  if (config == nullptr) return fail_null();
  config->callbacks.admit = {admit, context};
  return STARLING_OK;
}

int starling_config_set_meta(starling_config* config, const void* meta, size_t bytes) {
  if (config == nullptr) return fail_null();
  return guarded([&]() -> int {
    if (const int code = check_payload(meta, bytes, meta_bytes_max)) {
      return config->reject({code, starling_last_error()});
    }
    config->meta = as_text(bytes_at(meta, bytes));
    return STARLING_OK;
  });
}

starling_request starling_set_meta(starling_node* node, const void* meta, size_t bytes) {
  return request(node, ClusterProtocol::memberlist, [&](starling_request id) {
    if (const int code = check_payload(meta, bytes, meta_bytes_max)) return code;
    return node->send(id, commands::SetMeta{.meta = bytes_at(meta, bytes)});
  });
}

starling_request starling_queue_broadcast(starling_node* node, const char* key, const void* payload,
                                          size_t bytes) {
  return request(node, ClusterProtocol::memberlist, [&](starling_request id) {
    const std::size_t bytes_max = node->settings().engine.swim.udp_bytes_max();
    if (const int code = check_payload(payload, bytes, bytes_max)) return code;
    return node->send(
        id, commands::Broadcast{.key = text_or_empty(key), .payload = bytes_at(payload, bytes)});
  });
}

starling_request starling_set_local_state(starling_node* node, const void* state, size_t bytes) {
  return request(node, ClusterProtocol::memberlist, [&](starling_request id) {
    const std::size_t bytes_max = node->settings().engine.memberlist.state_bytes_max;
    if (const int code = check_payload(state, bytes, bytes_max)) return code;
    return node->send_borrowing(id, bytes_at(state, bytes), [](Bytes copy) {
      return commands::SetLocalState{.borrowed_payload = copy};
    });
  });
}
