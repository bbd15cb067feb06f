#include <iostream>
#include <iterator>

#include "agent/cli/command.h"
#include "agent/inspect/decode/capture.h"
#include "node/member/base/go_text.h"
#include "wire/label.h"

namespace starling::agent::cli {
namespace {

using decode::Decoder;

constexpr int gossip_port = 7946;
constexpr std::size_t keys_max = Keyring::keys_max;
constexpr std::size_t hex_bytes_max = 2 * decode::stream_bytes_max + (1u << 20);

struct DecodeFlags {
  std::string udp;
  std::string tcp;
  std::string pcap;
  std::vector<std::string> keys;
  std::string label;
  std::vector<std::string> ports;
  std::string format = "text";

  FlagSet flags() {
    FlagSet set;
    set.text({"udp", "hex", "Payload of one datagram; '-' reads it from standard input."}, udp);
    set.text({"tcp", "hex",
              "One direction of a TCP connection, from its first byte;\n"
              "'-' reads it from standard input."},
             tcp);
    set.text({"pcap", "file",
              "Capture file (pcap or pcapng). Prints one line of JSON per\n"
              "datagram and per direction of a connection, and a summary\n"
              "on standard error, with the members that were suspected or\n"
              "declared dead and their accusers."},
             pcap);
    set.list({"key", "base64",
              "Encryption key of the cluster. Can be repeated. With a\n"
              "key, unencrypted input is an error."},
             keys);
    set.text({"label", "text",
              "Label of the cluster; any other label is an error.\n"
              "Default: accept any label."},
             label);
    set.list({"port", "7946",
              "With -pcap, the port to decode. Can be repeated; 0 means\n"
              "all ports."},
             ports);
    set.text({"format", "text|json", "Output format: text is indented JSON, json is one line."},
             format);
    return set;
  }
};

Help decode_help() {
  DecodeFlags options;
  return help_text(
      "decode [options]",
      "  Decodes a captured datagram or stream to JSON, layer by layer: label,\n"
      "  encryption, checksum, compression, compound, then the messages and their\n"
      "  Serf payloads. Exits with 1 if any input is invalid; the JSON then ends with\n"
      "  the layer, field and offset of the error. Offsets count from the first byte\n"
      "  of the layer, or from the byte after a message's type. Exactly one of -udp,\n"
      "  -tcp and -pcap must be given.\n",
      options.flags());
}

std::expected<std::vector<AesKey>, std::string> parse_keys(const std::vector<std::string>& texts) {
  if (texts.size() > keys_max) return std::unexpected("Too many keys");
  std::vector<AesKey> keys;
  for (const std::string& text : texts) {
    const std::string name = "Invalid key " + std::to_string(keys.size() + 1) + ": ";
    const auto raw = base64_decode(text);
    if (!raw) return std::unexpected(name + raw.error());
    const auto key = AesKey::from(as_bytes(*raw));
    if (!key) return std::unexpected(name + "key size must be 16, 24 or 32 bytes");
    keys.push_back(*key);
  }
  return keys;
}

// An empty result means all ports.
std::expected<std::vector<std::uint16_t>, std::string> parse_ports(
    const std::vector<std::string>& texts) {
  if (texts.empty()) return std::vector<std::uint16_t>{gossip_port};
  std::vector<std::uint16_t> ports;
  bool all = false;
  for (const std::string& text : texts) {
    const bool digits = !text.empty() && text.size() <= 5 &&
                        text.find_first_not_of("0123456789") == std::string::npos;
    const int port = digits ? std::stoi(text) : -1;
    if (port < 0 || port > UINT16_MAX) return std::unexpected("Invalid port: " + text);
    all = all || port == 0;
    ports.push_back(static_cast<std::uint16_t>(port));
  }
  if (all) ports.clear();
  return ports;
}

std::string read_input() {
  std::string text;
  std::istreambuf_iterator<char> at(std::cin);
  for (const std::istreambuf_iterator<char> end; at != end && text.size() < hex_bytes_max; ++at) {
    text += *at;
  }
  return text;
}

// Prints an error to standard error, as a JSON object with -format=json. Returns the exit status.
int print_decode_error(const Console& console, const std::string& message) {
  if (console.json) {
    print_json(console.err, {{"error", message}});
  } else {
    console.err << message << "\n";
  }
  return 1;
}

int decode_hex(Decoder& decoder, const DecodeFlags& options, bool udp, Console& console) {
  const std::string& given = udp ? options.udp : options.tcp;
  const auto bytes = decode::parse_hex(given == "-" ? read_input() : given);
  if (!bytes) {
    return print_decode_error(console, "Error decoding: not hexadecimal");
  }
  const decode::Json decoded = udp ? decoder.datagram(*bytes) : decoder.stream(*bytes);
  console.out << decode::to_text(decoded, options.format == "json" ? -1 : 2) << "\n";
  if (!decode::is_bad(decoded)) return 0;
  return print_decode_error(console, std::string("Bad ") + (udp ? "datagram" : "stream") + ": " +
                                         decode::fault_text(decoded));
}

int decode_file(Decoder& decoder, const decode::CaptureOptions& options, Console& console) {
  const auto counts = decode::decode_capture(options, decoder, console.out);
  if (!counts) {
    return print_decode_error(console, "Error reading capture: " + counts.error());
  }
  if (console.json) {
    print_json(console.err, {{"packets", counts->frames},
                             {"datagrams", counts->datagrams},
                             {"streams", counts->streams},
                             {"bad", counts->bad},
                             {"skipped", counts->skipped},
                             {"hints", decode::capture_hints(*counts)},
                             {"suspicions", counts->suspicions.json()},
                             {"suspicions_omitted", counts->suspicions.omitted()}});
    return counts->bad == 0 ? 0 : 1;
  }
  console.err << counts->frames << " packets: " << counts->datagrams << " datagrams, "
              << counts->streams << " streams, " << counts->bad << " bad, " << counts->skipped
              << " skipped\n";
  for (const std::string& hint : decode::capture_hints(*counts)) console.err << hint << "\n";
  console.err << counts->suspicions.text();
  return counts->bad == 0 ? 0 : 1;
}

int run_decode(std::span<const std::string> arguments, Console& console) {
  DecodeFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, decode_help(), console);
  if (!positional) return positional.error();
  if (!positional->empty()) {
    return refuse("The decode command takes no arguments.", decode_help(), console);
  }
  const int sources = int{flags.given("udp")} + int{flags.given("tcp")} + int{flags.given("pcap")};
  if (sources != 1) {
    return refuse("Exactly one of -udp, -tcp and -pcap must be given.", decode_help(), console);
  }
  auto keys = parse_keys(options.keys);
  if (!keys) return refuse(keys.error(), decode_help(), console);
  auto ports = parse_ports(options.ports);
  if (!ports) return refuse(ports.error(), decode_help(), console);
  Decoder::Options settings{.keys = std::move(*keys), .label = {}};
  if (flags.given("label")) settings.label = options.label;
  if (options.label.size() > label_bytes_max) {
    return refuse("The label is longer than 255 bytes.", decode_help(), console);
  }

  Decoder decoder(std::move(settings));
  if (flags.given("pcap")) {
    return decode_file(decoder, {.path = options.pcap, .ports = std::move(*ports)}, console);
  }
  return decode_hex(decoder, options, flags.given("udp"), console);
}

}  // namespace

Command decode_command() {
  return {"decode", "Decode captured packets to JSON", decode_help(), run_decode};
}

}  // namespace starling::agent::cli
