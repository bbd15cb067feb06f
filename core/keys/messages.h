// The messages of core/keys between the shards of a node.
#pragma once

#include "core/state/shard_queues.h"

namespace starling {

namespace key_messages {

// The complete keyring; see keys/keys.cc.
struct Keys {
  std::uint64_t request = 0;
  std::uint64_t number = 0;  // keyring version
  Bytes keyring;
  static constexpr auto views = std::tuple(&Keys::keyring);
};

struct Label {
  std::uint64_t request = 0;
  std::string_view label;
  static constexpr auto views = std::tuple(&Label::label);
};

// The response to both.
struct KeysApplied {
  std::uint64_t request = 0;
};

using Any = std::variant<Keys, KeysApplied, Label>;
using Codec = ChannelRecords<Channel::keys, Any>;
Codec records_of(const auto& message);

}  // namespace key_messages

}  // namespace starling
