// The functions of lib/include/starling/members.h.
#include "lib/c/node.h"

using namespace starling;
using namespace starling::capi;

int starling_members(starling_node* node, starling_member** members) {
  if (members == nullptr) return fail_null();
  *members = nullptr;
  return call_node(node, [&] { return node->members().snapshot(members); });
}

const char* starling_local_name(const starling_node* node) {
  return node == nullptr ? "" : node->settings().engine.name.c_str();
}

int starling_local_address(const starling_node* node, starling_address* address) {
  if (node == nullptr || address == nullptr) return fail_null();
  *address = address_of(node->settings().engine.advertise);
  return STARLING_OK;
}

uint32_t starling_member_index_limit(const starling_node* node) {
  return node == nullptr ? 0 : node->table().index_limit();
}

int starling_get_member(const starling_node* node, uint32_t member_index,
                        starling_member_info* info) {
  return node != nullptr && info != nullptr && node->table().read(member_index, *info) ? 1 : 0;
}

size_t starling_get_member_changes(const starling_node* node, starling_cursor* cursor,
                                   starling_member_info* infos, size_t infos_max) {
  if (node == nullptr || cursor == nullptr || infos == nullptr) return 0;
  return node->table().changes(*cursor, {infos, infos_max});
}
