// ResponseReader: decodes a peer's TCP response to a push/pull or a ping, or diagnoses the failure.
//
// Performs no I/O. One instance reads one response, on one thread. Bounds: 1,048,576 members and
// 128 MiB for a table, 20 MiB if it is encrypted, and 64 KiB for an ack.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "agent/inspect/report.h"
#include "core/stream/inbound.h"

namespace starling::agent::inspect {

class ResponseReader : private InboundSink {
 public:
  // Expects an ack for `ping`, or a push/pull if that is nullopt. `policy` and `cipher` must
  // outlive the reader.
  ResponseReader(const EnvelopePolicy& policy, Cipher& cipher, std::optional<SequenceNumber> ping);

  // Consumes the next bytes. Returns true if the response is complete or invalid.
  bool feed(Bytes chunk);
  // Returns "" for a complete response. Otherwise returns the probable cause and the remedy,
  // assuming that the peer has closed the connection.
  std::string error() const;
  // Returns true if the peer responded with an error message.
  bool rejected() const { return peer_error_.has_value(); }
  const EnvelopeInfo& envelope() const { return stream_.envelope(); }
  // Returns the view, without an address. Call once, and only if error() is empty.
  View take_view();

 private:
  bool on_push_pull_header(const PushPullHeader& header) override;
  bool on_node(const NodeState& node) override;
  bool on_user_state(Bytes part) override;
  bool on_ack(const Ack& ack) override { return ack.sequence == ping_; }
  bool on_error_message(const ErrorMessage& message) override;
  bool on_user_message_header(const UserHeader&) override { return false; }
  bool on_user_bytes(Bytes) override { return false; }
  bool on_ping(const Ping&) override { return false; }
  bool on_liveness_hello(const LivenessHello&) override { return false; }

  const std::optional<SequenceNumber> ping_;
  const bool labeled_;
  const InboundLimits limits_;
  const std::unique_ptr<std::byte[]> memory_;  // not initialized, so unused pages cost no memory
  Arena arena_;
  BlockPool input_;
  std::vector<std::byte> carry_, window_;
  InboundStream stream_;
  Decoded<StreamProgress> progress_ = StreamProgress::more;
  std::string first_bytes_;  // identify other protocols
  std::optional<std::string> peer_error_;
  Table table_;
  std::string user_state_;
  std::size_t nodes_bytes_ = 0;  // an estimate of their encoded size
  bool starling_peer_ = false;
};

// Returns a sentence that names the gossip port, if `port` is another default port of a known
// program. Otherwise returns "".
std::string port_advice(std::uint16_t port);

}  // namespace starling::agent::inspect
