#include "agent/status/transport_monitor.h"

namespace starling::agent {

std::span<const TransportStatistic> transport_statistics() {
  static constexpr TransportStatistic all[] = {
      {&io::TransportStats::send_failed, "transport_send_failed",
       "Datagrams not sent because a buffer was full or the destination was unreachable."},
      {&io::TransportStats::too_large, "transport_too_large",
       "Received datagrams dropped because they exceeded the buffer or could not be reassembled."},
      {&io::TransportStats::damaged, "transport_damaged",
       "Frames from the DPDK device dropped for a bad length or checksum."},
      {&io::TransportStats::receive_pauses, "transport_receive_pauses",
       "Times that receiving paused because no buffer was free.", false},
      {&io::TransportStats::accept_failed, "transport_accept_failed",
       "TCP connections not accepted for lack of file descriptors or memory."},
      {&io::TransportStats::socket_drops, "transport_socket_drops",
       "Datagrams that the kernel dropped at the UDP socket, usually because its buffer was full."},
      {&io::TransportStats::device_missed, "transport_device_missed",
       "Frames that the DPDK device dropped because a receive queue was full."},
      {&io::TransportStats::device_no_buffer, "transport_device_no_buffer",
       "Times that the DPDK device could not allocate a receive buffer."},
      {&io::TransportStats::device_rx_errors, "transport_device_rx_errors",
       "Erroneous frames that the DPDK device received."},
      {&io::TransportStats::device_tx_errors, "transport_device_tx_errors",
       "Frames that the DPDK device failed to send."},
      {&io::TransportStats::forward_failed, "transport_forward_failed",
       "Frames dropped while shard 0 forwarded them for the TAP device or for another shard."},
      {&io::TransportStats::kernel_sent, "transport_kernel_sent",
       "Datagrams that the DPDK transport sent through the kernel.", false},
      {&io::TransportStats::kernel_received, "transport_kernel_received",
       "Datagrams that the DPDK transport received through the kernel.", false},
  };
  return all;
}

io::TransportStats TransportMonitor::total() const {
  io::TransportStats sum;
  for (const io::Transport* const transport : transports_) {
    const io::TransportStats stats = transport->stats();
    for (const TransportStatistic& each : transport_statistics())
      sum.*each.field += stats.*each.field;
    sum.link_up = sum.link_up && stats.link_up;
  }
  return sum;
}

void TransportMonitor::collect(MetricSink& sink) const {
  const io::TransportStats stats = total();
  for (const TransportStatistic& each : transport_statistics())
    sink.add(fmt::format("starling_{}_total", each.name), stats.*each.field, each.help);
  sink.add("starling_transport_link_up", stats.link_up ? 1 : 0,
           "0 if the link of the DPDK device is down, otherwise 1.");
}

void TransportMonitor::check(Instant now, Log& log) {
  const io::TransportStats stats = total();
  if (logged_.link_up && !stats.link_up) {
    log.warn("agent: Transport link is down; check the cable and the switch port");
  }
  if (!logged_.link_up && stats.link_up) log.info("agent: Transport link is up");
  logged_.link_up = stats.link_up;
  if (now < next_warning_) return;
  std::string losses;
  for (const TransportStatistic& each : transport_statistics()) {
    if (!each.loss || stats.*each.field <= logged_.*each.field) continue;
    losses += fmt::format(" {}={}", each.name, stats.*each.field - logged_.*each.field);
  }
  logged_ = stats;
  if (losses.empty()) return;
  log.warn("agent: Transport dropped packets; check the routes and the CPU load:{}", losses);
  next_warning_ = now + warning_interval;
}

}  // namespace starling::agent
