// AddressWatch: makes a node unready while its advertised address is missing from the host.
//
// An address that the host does not have at the start, as behind NAT, is not watched. A link that
// is down keeps its addresses. Control thread only.
#pragma once

#include "node/node.h"

namespace starling::io {

class AddressWatch {
 public:
  static constexpr Duration check_interval = std::chrono::seconds(3);

  // `node` must outlive the watch. `on_missing` is called at each check that fails, but the first.
  AddressWatch(
      node::Node& node, const IpAddress& address, std::function<void()> on_missing = [] {});

 private:
  void check();

  node::Node& node_;
  const IpAddress address_;
  const std::function<void()> on_missing_;
  member::Timer timer_{node_.member().context(), [this] { check(); }};
  bool missing_ = false;
};

}  // namespace starling::io
