#include "io/address_watch.h"

#include "io/address.h"
#include "io/advertise.h"

namespace starling::io {

AddressWatch::AddressWatch(node::Node& node, const IpAddress& address,
                           std::function<void()> on_missing)
    : node_(node), address_(unmapped(address)), on_missing_(std::move(on_missing)) {
  if (std::ranges::count(interface_addresses(), address_, &InterfaceAddress::address) > 0)
    timer_.after(check_interval);
}

void AddressWatch::check() {
  timer_.after(check_interval);
  const std::vector<InterfaceAddress> addresses = interface_addresses(false);
  if (addresses.empty()) return;  // the call has failed
  const bool missing = std::ranges::count(addresses, address_, &InterfaceAddress::address) == 0;
  if (std::exchange(missing_, missing) == missing) return missing ? on_missing_() : void();
  const std::string address = to_text(address_);
  node_.set_address_error(missing ? "the advertised address " + address + " has left this host"
                                  : "");
  const member::Logger& log = node_.member().context().log;
  missing ? log.err(
                "agent: Advertised address has left this host: address={}; restore it, or restart "
                "this member",
                address)
          : log.info("agent: Advertised address has returned: address={}", address);
}

}  // namespace starling::io
