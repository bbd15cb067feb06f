#include <array>
#include <string_view>

#include <sys/random.h>

#include "agent/cli/command.h"
#include "node/member/base/go_text.h"
#include "node/order/token.h"

namespace starling::agent::cli {

namespace {

int print_pair(const FormatFlag& format, Console& console) {
  const order::SigningKey pair = order::SigningKey::generate();
  const auto text = [](Bytes half) { return base64_encode(as_text(half)); };
  if (format.json()) {
    print_json(console.out, {{"private_key", text(pair.secret)}, {"public_key", text(pair.open)}});
  } else {
    console.out << "private_key: " << text(pair.secret) << "\n"
                << "public_key:  " << text(pair.open) << "\n";
  }
  return 0;
}

}  // namespace

Command keygen_command() {
  const auto define = [](FlagSet& flags, FormatFlag& format, bool& sign) {
    flags.boolean({"sign", "",
                   "Generate a signing key pair instead: the private key for\n"
                   "-sign-key or sequencer_key, and the public key for a policy."},
                  sign);
    format.define(flags);
  };
  FormatFlag described;
  FlagSet described_flags;
  bool described_sign = false;
  define(described_flags, described, described_sign);
  Help help =
      help_text("keygen [options]",
                "  Generates an encryption key for the agent's -encrypt flag: 32 random bytes,\n"
                "  encoded in base64.\n",
                described_flags);
  return {"keygen", "Generate an encryption key", help,
          [help, define](std::span<const std::string> arguments, Console& console) {
            FormatFlag format;
            FlagSet flags;
            bool sign = false;
            define(flags, format, sign);
            if (const auto parsed = parse_flags(flags, arguments, help, console); !parsed) {
              return parsed.error();
            }
            if (sign) return print_pair(format, console);
            std::array<char, 32> key{};
            if (getrandom(key.data(), key.size(), 0) != static_cast<ssize_t>(key.size())) {
              return console.fail("Error reading random data");
            }
            const std::string text = base64_encode({key.data(), key.size()});
            if (format.json()) {
              print_json(console.out, {{"key", text}});
            } else {
              console.out << text << "\n";
            }
            return 0;
          }};
}

}  // namespace starling::agent::cli
