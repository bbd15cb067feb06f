// The msgpack forms of the RPC command `bench`. See fields.h and docs/reference/bench.md.
#pragma once

#include "agent/api/bench_requests.h"
#include "agent/api/rpc/fields.h"

namespace starling::agent {

template <>
inline constexpr auto form_of<BenchLoad> = form("bench load", field("Start", &BenchLoad::start_ns),
                                                field("Rate", &BenchLoad::rate),
                                                field("Events", &BenchLoad::events),
                                                field("Size", &BenchLoad::payload_bytes),
                                                field("Gossip", &BenchLoad::gossip),
                                                field("Order", &BenchLoad::order));

template <>
inline constexpr auto form_of<BenchRequest> = form("bench", field("Op", &BenchRequest::operation),
                                                   field("Run", &BenchRequest::run),
                                                   field("Sample", &BenchRequest::sample),
                                                   field("Senders", &BenchRequest::senders),
                                                   field("Load", &BenchRequest::load));

template <>
inline constexpr auto form_of<BenchReport> = form(
    "bench report", field("Member", &BenchReport::member),
    field("Responded", &BenchReport::responded), field("Uncertainty", &BenchReport::uncertainty_ns),
    field("Received", &BenchReport::received), field("InGaps", &BenchReport::in_gaps),
    field("Duplicates", &BenchReport::duplicates), field("Reordered", &BenchReport::reordered),
    field("LastReceived", &BenchReport::last_received_ns),
    field("Backlog", &BenchReport::backlog_us), field("Latency", &BenchReport::latency_us),
    field("Sending", &BenchReport::sending), field("Accepted", &BenchReport::accepted),
    field("Refused", &BenchReport::refused), field("Disruptions", &BenchReport::disruptions),
    field("WaitPeers", &BenchReport::wait_peers_ns),
    field("WaitLocal", &BenchReport::wait_local_ns), field("WaitRate", &BenchReport::wait_rate_ns),
    field("SlowestReporter", &BenchReport::slowest_reporter),
    field("GossipCopies", &BenchReport::gossip_copies),
    field("LogPackets", &BenchReport::log_packets),
    field("LogDuplicates", &BenchReport::log_duplicates),
    field("BytesOut", &BenchReport::bytes_out), field("GossipRate", &BenchReport::gossip_rate_max),
    field("SerfMembers", &BenchReport::serf_members));

template <>
inline constexpr auto form_of<BenchResponse> = form("bench response",
                                                    field("Now", &BenchResponse::now_ns),
                                                    field("Run", &BenchResponse::run),
                                                    field("Members", &BenchResponse::members),
                                                    field("Reports", &BenchResponse::reports));

}  // namespace starling::agent
