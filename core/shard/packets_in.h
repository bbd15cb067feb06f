// Received datagrams: peeled into messages, then each message applied by its kind, in order; but
// queries that came together by their Lamport times.
//
// protocol/memberlist section 4.7.
#pragma once

#include "core/api/budget.h"
#include "core/node/mail.h"
#include "core/node/node.h"

namespace starling {

// One message, type byte first, that this lane owns. `from` is the datagram's source.
void apply_message(Node& node, Instant now, const Parcel& parcel, const Endpoint& from);

// Messages of one datagram that another lane took in, all about what this lane owns. Queries among
// them change places.
void apply_parcels(Node& node, Instant now, const Endpoint& from, std::span<Parcel> parcels);

// Takes packets from the front while the outbox can hold answers and there is time; how many.
std::size_t apply_packets(Node& node, Instant now, std::span<const RxPacket> packets,
                          const Budget& budget);

}  // namespace starling
