// A light switch: each line that you type toggles the bulb. Run "zyre devices --open" and a bulb, and then:
//     javac -d build java/Zyre.java examples/devices/Switch.java && java -cp build Switch

import java.util.Scanner;

public class Switch {
    public static void main(String[] args) {
        try (Zyre zyre = new Zyre("switch", "HOME")) {
            Zyre.State light = zyre.state("HOME", "light");
            light.follow(on -> System.out.println("light: " + on));
            zyre.subscribe("climate/*", message -> System.out.println(message.topic + ": " + message.value));
            zyre.function("add", numbers ->
                    ((Number) numbers.get(0)).doubleValue() + ((Number) numbers.get(1)).doubleValue());
            zyre.start();
            for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); lines.nextLine()) {
                try {
                    zyre.publish("switch/pressed", zyre.callAt("bulb", 5, "toggle"));
                } catch (Zyre.Failure error) {
                    System.out.println(error.getMessage());
                }
            }
        }
    }
}
